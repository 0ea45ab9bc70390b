//! Divides the rows of a database by a tenant column, and copies the excerpt of each tenant into blocks of its own.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::{ControlFlow, Range},
    panic,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use protocol::manifest::{SourceWarning, WarningKind};
use snapshot::progress::Progress;
use tables::schema::Schema;

use super::{
    cache::{Cache, Excerpt},
    lineage::Hashing,
    links::Links,
    numbering::TenantNumbers,
    row_keys::{self, RowKeys, TableKeys},
    search::{Search, Share},
    spool::{BLOCK_LEN_MAX, Block, SpoolWriter},
    strays::TenantKey,
};
use crate::{
    PrivacyError,
    input::{Input, stop_if_asked},
    map::Missing,
    subset::{
        OwnerCount, owners,
        paths::Path,
        select::{SIMILAR_ROWS, shared_rows},
        settled::{Settled, Undisputed},
    },
};

/// Memory in bytes for the unfinished blocks of all tenants.
const BUFFERS_LEN: usize = 16 << 20;
/// Number of tables that are copied at once.
const THREADS: usize = 2;
/// Minimum size of a full block in bytes.
const BLOCK_LEN_MIN: usize = 4 << 10;
/// End of a list of tenants.
const END: u32 = u32::MAX;

/// Rows of all tenants. Its serial form has only the decisions that they have in common.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct Shares {
    pub(super) settled: Settled,
    /// Numbers of the rows of each table.
    #[serde(skip)]
    rows: Vec<Range<u32>>,
    pub(super) is_divided: Vec<bool>,
    #[serde(skip)]
    shares: Vec<Share>,
    #[serde(skip)]
    keys: Vec<TableKeys>,
    #[serde(skip)]
    pub(super) key_sums: HashMap<u64, u64>,
    /// Blocks of each tenant, with their tables.
    #[serde(skip)]
    blocks: Vec<Vec<(usize, Block)>>,
    /// Tenants whose id is equal to another one.
    pub(super) ambiguous: BTreeSet<usize>,
    #[serde(skip)]
    pub(super) warnings: Vec<SourceWarning>,
    #[serde(skip)]
    pub(super) caution: Option<String>,
    #[serde(skip)]
    pub(super) owner_counts: Vec<OwnerCount>,
}

/// Tenants for which a database is divided.
#[derive(Clone, Copy)]
pub(crate) struct Recipients<'a> {
    pub(super) ids: &'a [String],
    /// For each id, true if its rows are needed.
    pub(super) is_wanted: &'a [bool],
    /// False if the cache may lack the rows of the others.
    pub(super) is_whole: bool,
}

impl Shares {
    /// Finds the rows of the tenants. [`Shares::copy_tables`] must follow.
    pub(super) fn read(
        cache: &Cache<'_>,
        schema: &Schema,
        mut settled: Settled,
        recipients: Recipients<'_>,
        counts_owners: bool,
        progress: &Progress,
    ) -> Result<(Self, Links), PrivacyError> {
        let Recipients {
            ids,
            is_wanted,
            is_whole,
        } = recipients;
        let (mut input, mut tenants) = (cache.input(None, progress), TenantNumbers::new(ids));
        let mut links = Links::read(
            &mut input,
            schema,
            &settled,
            ids,
            &mut tenants,
            Hashing::All,
        )?;
        if let Some(table) = settled.labels {
            cache.load(table, progress)?;
        }
        let (with_tenant, key_sums) =
            match TenantKey::of(schema, &settled).zip(links.lineage.take()) {
                Some((key, lineage)) => key.key_sums(&links, &lineage, recipients),
                None => (links.with_tenant(), HashMap::new()),
            };
        let ownerless = links.explain(&settled, &with_tenant)?;
        let unexplained = owners::unexplained_rows(schema, &ownerless);
        let owner_counts = if counts_owners {
            count_owners(&mut input, schema, &settled, &links)?
        } else {
            Vec::new()
        };
        let mut search = Search::new(&links, &settled);
        let mut shares = Vec::with_capacity(ids.len());
        for (tenant, roots) in (0..).zip(search.roots(ids.len())) {
            stop_if_asked(progress)?;
            // The warnings about the whole database need a search for each tenant.
            let is_wanted = is_wanted[tenant as usize];
            let share = (is_wanted || is_whole).then(|| search.share(tenant, roots));
            shares.push(share.filter(|_| is_wanted).unwrap_or_default());
        }
        let mut counts = vec![(tenants.similar, SIMILAR_ROWS.to_owned())];
        let referrers = search
            .referrers(&with_tenant)
            .into_iter()
            .map(|at| schema.tables[at].name())
            .collect();
        drop(search);
        settled.scope.unexplained = (0..ownerless.len())
            .filter(|&at| ownerless[at] > 0)
            .collect();
        let shared = schema.user_tables().filter(|table| {
            settled.paths[table.index] == Path::Whole && settled.scope.names_tenants(table)
        });
        counts
            .extend(shared.map(|table| (links.rows[table.index].len() as u64, shared_rows(table))));
        let counted = (counts.into_iter().filter(|(count, _)| *count > 0))
            .map(|(count, what)| WarningKind::Other.with(format!("{what}: {count}")));
        let is_divided = (0..settled.paths.len())
            .map(|table| settled.is_partial(table) && settled.labels != Some(table));
        let divided = Self {
            keys: row_keys::read(
                &mut input,
                schema,
                settled.scope.unexplained.iter().copied(),
                &links.rows,
                &with_tenant,
            )?,
            warnings: counted.chain(unexplained).collect(),
            owner_counts,
            key_sums,
            caution: owners::referrers(&referrers),
            is_divided: is_divided.collect(),
            rows: links.rows.clone(),
            blocks: vec![Vec::new(); ids.len()],
            ambiguous: tenants.ambiguous,
            settled,
            shares,
        };
        Ok((divided, links))
    }

    /// Returns the numbers of the rows of each tenant.
    pub(super) fn rows(&self) -> Vec<&[u32]> {
        self.shares.iter().map(|share| &share.rows[..]).collect()
    }

    pub(super) fn row_keys(&self, tenant: usize) -> BTreeMap<String, RowKeys> {
        row_keys::of_share(&self.keys, &self.shares[tenant].rows)
    }

    pub(super) fn excerpt(&self, tenant: usize) -> Excerpt<'_> {
        Excerpt {
            is_divided: &self.is_divided,
            blocks: &self.blocks[tenant],
        }
    }

    /// Returns the selection in the excerpt of a tenant, unless the rule for rows must decide.
    pub(super) fn undisputed(&self, tenant: usize) -> Option<Undisputed> {
        let share = &self.shares[tenant];
        let (own, mut found, mut start) = (share.undisputed.as_ref()?, Undisputed::default(), 0);
        for (table, rows) in self.rows.iter().enumerate() {
            let positions = positions_in(&share.rows, rows);
            let is_divided = self.is_divided[table];
            let len = if is_divided {
                positions.len()
            } else {
                rows.len()
            };
            let numbers = start..start + len as u64;
            if self.settled.paths[table] == Path::Whole {
                found.selected.extend(numbers.clone());
            } else if !is_divided {
                found.foreign.extend(numbers.clone());
            }
            for (index, position) in (0..).zip(positions) {
                let number = match is_divided {
                    true => start + index,
                    false => start + u64::from(share.rows[position] - rows.start),
                };
                found.selected.insert(number);
                found.foreign.remove(number);
                if own.contains(position as u64) {
                    found.own.insert(number);
                }
            }
            start = numbers.end;
            found.rows.push(numbers);
        }
        Some(found)
    }

    pub(super) fn copy_tables(
        &mut self,
        cache: &Cache<'_>,
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let with_rows = self.shares.iter().filter(|share| !share.rows.is_empty());
        let block_len =
            (BUFFERS_LEN / THREADS / with_rows.count().max(1)).clamp(BLOCK_LEN_MIN, BLOCK_LEN_MAX);
        let mut tables = Vec::from_iter((0..self.rows.len()).filter(|&at| self.is_divided[at]));
        tables.sort_by_key(|&at| Reverse(self.rows[at].len()));
        let next = AtomicUsize::new(0);
        let copy = || {
            let mut writers =
                Vec::from_iter(self.shares.iter().map(|_| cache.spool.writer(block_len)));
            let mut copied = vec![Vec::new(); writers.len()];
            while let Some(&table) = tables.get(next.fetch_add(1, Ordering::Relaxed)) {
                self.copy_table(cache, table, &mut writers, progress)?;
                for (writer, blocks) in writers.iter_mut().zip(&mut copied) {
                    blocks.extend(writer.finish()?.into_iter().map(|block| (table, block)));
                }
            }
            Ok::<_, PrivacyError>(copied)
        };
        let results = thread::scope(|scope| {
            let threads = [(); THREADS].map(|()| scope.spawn(copy));
            threads.map(|one| {
                one.join()
                    .unwrap_or_else(|payload| panic::resume_unwind(payload))
            })
        });
        for copied in results {
            for (blocks, new) in self.blocks.iter_mut().zip(copied?) {
                blocks.extend(new);
                blocks.sort_by_key(|(table, _)| *table);
            }
        }
        Ok(())
    }

    /// Moves the rows of a table into the blocks of the tenants.
    fn copy_table(
        &self,
        cache: &Cache<'_>,
        table: usize,
        writers: &mut [SpoolWriter<'_>],
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let rows = &self.rows[table];
        let wanted =
            (self.shares.iter()).map(|share| share.rows[positions_in(&share.rows, rows)].iter());
        let mut wanted: Vec<_> = wanted.collect();
        // Each tenant waits in a linked list at the next row that it needs.
        let (mut first, mut next) = (vec![END; rows.len()], vec![END; writers.len()]);
        let mut wait = |first: &mut [u32], tenant: u32| {
            let row = wanted[tenant as usize].next();
            let behind = row.map_or(END, |row| {
                std::mem::replace(&mut first[(row - rows.start) as usize], tenant)
            });
            std::mem::replace(&mut next[tenant as usize], behind)
        };
        for tenant in 0..writers.len() as u32 {
            wait(&mut first, tenant);
        }
        let (mut position, mut written) = (0, Ok(()));
        for &block in cache.load(table, progress)? {
            stop_if_asked(progress)?;
            cache.spool.read([block], &mut |line| {
                let mut tenant = first[position];
                position += 1;
                while tenant != END && written.is_ok() {
                    written = writers[tenant as usize].push(line);
                    tenant = wait(&mut first, tenant);
                }
                ControlFlow::Continue(())
            })?;
            std::mem::replace(&mut written, Ok(()))?;
            cache.spool.free(block);
        }
        Ok(())
    }
}

fn count_owners(
    input: &mut Input<'_>,
    schema: &Schema,
    settled: &Settled,
    links: &Links,
) -> Result<Vec<OwnerCount>, PrivacyError> {
    let with_tenant = links.with_tenant();
    OwnerCount::of_tables(schema, &settled.scope, |table, counts| {
        let path = settled.paths[table.index];
        let rest = settled.scope.owner_of_rest(table.index, path);
        let unread = settled.scope.count_unread(input, table, path)?;
        if unread > 0 {
            *counts.entry(rest).or_default() += unread;
        }
        for row in links.rows[table.index].clone().map(u64::from) {
            let owner = if with_tenant.contains(row) {
                "tenants"
            } else {
                links.unowned.kind(row).map_or(rest, Missing::word)
            };
            *counts.entry(owner).or_default() += 1;
        }
        Ok(())
    })
}

/// Returns the positions of the members of a range in a sorted list.
pub(super) fn positions_in(sorted: &[u32], range: &Range<u32>) -> Range<usize> {
    let position = |end: u32| sorted.partition_point(|&row| row < end);
    position(range.start)..position(range.end)
}
