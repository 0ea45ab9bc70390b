//! Sums of tenants that share their tables.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
};

use snapshot::{progress::Progress, source::SourceError, writing::Stopped};
use tables::{
    database::{Database, Description, LineVisitor, Scan, VersionScan},
    schema::Table,
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{Context, Sum, Sums, common, lent::LentColumns, versions::VersionReader};
use crate::{
    PrivacyError,
    input::{Input, stop_if_asked},
    large_objects::holds_large_object,
    map::{ReferenceKind, Role},
    model::TableKind,
    subset::{keys::KeyReader, paths::Path, settled::Settled},
    tenant::division::{
        Pass,
        excerpts::{Claim, Excerpts},
    },
};

/// Reads the keys of all rows, unless nothing has changed since `last`.
pub(super) fn read(
    reader: &mut VersionReader<'_>,
    context: &Context<'_>,
    settled: &Settled,
    last: &Sums,
) -> Result<Sums, PrivacyError> {
    let mut adder = Adder::new(&mut reader.input, context, settled)?;
    if adder.is_unchanged(reader, last)? {
        return Ok(last.clone());
    }
    let recorder = Recorder {
        reader,
        tables: &mut adder.tables,
    };
    let mut input = Input::new(Box::new(recorder), &adder.progress);
    let excerpts = Excerpts::read(&mut input, context.schema, settled, context.ids)?;
    drop(input);
    let mut sums = adder.add_up(&excerpts, excerpts.search(settled, context.ids.len()))?;
    // In a busy database, the next comparison then ends at its first table.
    let ranks: HashMap<_, _> = last.totals.iter().zip(0_usize..).collect();
    sums.totals
        .sort_by_key(|total| (ranks.get(total).copied(), excerpts.tables()[total.0].len()));
    Ok(sums)
}

pub(super) fn of_pass(context: &Context<'_>, pass: Pass<'_>) -> Result<Sums, PrivacyError> {
    let mut reader = VersionReader::new(pass.input, context.schema)?;
    let mut adder = Adder::new(&mut reader.input, context, pass.settled)?;
    for (table, versions) in adder
        .tables
        .iter_mut()
        .zip(pass.versions)
        .filter(|(table, _)| table.is_read)
    {
        if table.lent_columns.is_some() || table.table.columns.iter().any(holds_large_object) {
            table.read(&mut reader, |_| Ok(()))?;
        } else {
            table.whole = versions;
        }
    }
    adder.add_up(&pass.excerpts, pass.rows.iter())
}

struct Adder<'a> {
    context: &'a Context<'a>,
    settled: &'a Settled,
    decisions: Sum,
    tables: Vec<VersionedTable<'a>>,
    progress: Progress,
}

impl<'a> Adder<'a> {
    fn new(
        input: &mut Input<'_>,
        context: &'a Context<'a>,
        settled: &'a Settled,
    ) -> Result<Self, PrivacyError> {
        Ok(Self {
            context,
            settled,
            decisions: common::of_decisions(input, context, settled)?,
            tables: VersionedTable::all(context, settled),
            progress: input.progress.clone(),
        })
    }

    fn basis(&self) -> [u8; 32] {
        let context = self.context;
        let mut request = context.request.clone();
        request.map = request.map.without_text();
        let parts = (
            env!("CARGO_PKG_VERSION"),
            request,
            context.each,
            context.ids,
            self.decisions,
            &self.settled.scope.column_rules,
        );
        blake3::keyed_hash(&context.of_schema, format!("{parts:?}").as_bytes()).into()
    }

    fn is_unchanged(
        &mut self,
        reader: &mut VersionReader<'_>,
        last: &Sums,
    ) -> Result<bool, PrivacyError> {
        let known = BTreeSet::from_iter(last.totals.iter().map(|(at, _)| *at));
        let needed = (0..self.tables.len()).filter(|&at| self.tables[at].is_read);
        if last.basis != Some(self.basis())
            || last.values.len() != self.context.ids.len()
            || !needed.eq(known)
        {
            return Ok(false);
        }
        for &(at, before) in &last.totals {
            let table = &mut self.tables[at];
            let total = if table.lent_columns.is_some() {
                table.read(reader, |_| Ok(()))?;
                table.total()
            } else {
                reader.total(table.table)?
            };
            if total != before {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// `shares` has the rows of each tenant, as [`Excerpts::search`] returns them.
    fn add_up(
        &self,
        excerpts: &Excerpts,
        shares: impl Iterator<Item = impl AsRef<[u32]>>,
    ) -> Result<Sums, PrivacyError> {
        let mut shared = self.decisions;
        let mut sums = Sums {
            basis: Some(self.basis()),
            broken: excerpts.broken_keys(self.context.schema),
            ..Sums::default()
        };
        for (at, table) in self.tables.iter().enumerate() {
            assert_eq!(
                table.whole.len(),
                excerpts.tables()[at].len(),
                "each row has a version"
            );
            if self.settled.paths[at] == Path::Whole {
                shared.add_rows(at, table.total());
            }
            if table.is_read {
                sums.totals.push((at, table.total()));
            }
        }
        for (tenant, rows) in (0..).zip(shares) {
            stop_if_asked(&self.progress)?;
            let mut sum = shared;
            let mut rest = rows.as_ref();
            while let Some(&first) = rest.first() {
                let at = excerpts.tables().partition_point(|rows| rows.end <= first);
                let Range { start, end } = excerpts.tables()[at];
                let (own, later) = rest.split_at(rest.partition_point(|&row| row < end));
                let version = |&row: &u32| {
                    self.tables[at].version((row - start) as usize, || excerpts.claim(tenant, row))
                };
                sum.add_rows(at, own.iter().map(version).fold(0, u64::wrapping_add));
                rest = later;
            }
            sums.values.push(self.context.finish(sum));
        }
        Ok(sums)
    }
}

/// Returns the columns of a table that the rule for rows reads.
pub(super) fn key_columns(keys: &KeyReader<'_>, settled: &Settled, table: &Table) -> Vec<usize> {
    let mut columns = BTreeSet::from_iter(keys.uses_of(table).columns);
    columns.extend(settled.paths[table.index].column());
    columns.extend(&settled.scope.rule(table.index).owner_columns);
    columns.into_iter().collect()
}

/// Database that returns the keys of rows, and keeps their versions.
struct Recorder<'r, 'a, 't> {
    reader: &'r mut VersionReader<'a>,
    tables: &'r mut [VersionedTable<'t>],
}

struct VersionedTable<'a> {
    table: &'a Table,
    /// False if no excerpt needs its rows.
    is_read: bool,
    keys: Vec<usize>,
    /// Only the tenant column matters, so the engine can add up the rows of each tenant.
    may_merge: bool,
    has_persons: bool,
    lent_columns: Option<LentColumns>,
    /// Version of each row of the last pass.
    whole: Vec<u64>,
    /// Hash of the `lent_columns` of each row.
    lent: Vec<u64>,
}

impl<'a> VersionedTable<'a> {
    fn all(context: &Context<'a>, settled: &Settled) -> Vec<Self> {
        let references = &settled.map.references;
        let reader = KeyReader::new(context.schema, references);
        let parents = BTreeSet::from_iter(
            references
                .iter()
                .flat_map(|one| &one.parents)
                .map(|key| key.table),
        );
        let lenders = lenders(context, settled);
        let new = |table: &'a Table| {
            let at = table.index;
            let keys = key_columns(&reader, settled, table);
            let lends = lenders.contains(&at) && parents.contains(&at);
            Self {
                table,
                is_read: settled.map.roles[at] != Role::Excluded,
                may_merge: !parents.contains(&at) && keys == settled.paths[at].column().as_slice(),
                has_persons: settled.scope.has_persons(at),
                lent_columns: lends
                    .then(|| LentColumns::new(context, settled, table, &keys))
                    .flatten(),
                keys,
                whole: Vec::new(),
                lent: Vec::new(),
            }
        };
        context.schema.tables.iter().map(new).collect()
    }

    fn total(&self) -> u64 {
        self.whole.iter().copied().fold(0, u64::wrapping_add)
    }

    fn version(&self, position: usize, claim: impl FnOnce() -> Claim) -> u64 {
        let lent = self.lent.get(position).filter(|_| match claim() {
            Claim::Whole => false,
            Claim::Joint => self.has_persons,
            Claim::None => true,
        });
        *lent.unwrap_or(&self.whole[position])
    }

    fn read(
        &mut self,
        reader: &mut VersionReader<'_>,
        mut visit: impl FnMut(&[u8]) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        self.whole.clear();
        self.lent.clear();
        if let Some(columns) = &self.lent_columns {
            return reader.read_whole(self.table, |row, objects| {
                self.whole.push(xxh3_64_with_seed(row.line, objects));
                self.lent.push(columns.hash(row, objects)?);
                visit(row.line)
            });
        }
        let scan = VersionScan {
            table: self.table.index,
            columns: &self.keys,
            may_merge: self.may_merge,
        };
        reader.read(self.table, scan, |line, version| {
            self.whole.push(version);
            visit(line)
        })
    }
}

/// Returns the tables whose rows are often in the excerpts of others, so that reading their values pays off.
fn lenders(context: &Context<'_>, settled: &Settled) -> BTreeSet<usize> {
    let scope = &settled.scope;
    let lends = |table: &&Table| {
        matches!(settled.paths[table.index], Path::Parent(_))
            || scope.lists_columns(table.index)
            || context.model.is(table, TableKind::Persons)
    };
    let memberships = settled
        .map
        .references
        .iter()
        .filter(|one| one.kind == ReferenceKind::Part && scope.has_persons(one.child.table));
    let tables = context
        .schema
        .tables
        .iter()
        .filter(lends)
        .map(|table| table.index);
    tables
        .chain(memberships.map(|one| one.parents[0].table))
        .chain(scope.columns.key.map(|key| key.0))
        .collect()
}

impl Database for Recorder<'_, '_, '_> {
    fn description(&self) -> &Description {
        self.reader.input.database.description()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let mut has_ended = false;
        let read = self.tables[scan.table].read(self.reader, |line| {
            has_ended = visit(line).is_break();
            if has_ended {
                Err(Stopped.into())
            } else {
                Ok(())
            }
        });
        // A visitor that ends the pass has an error of its own.
        if has_ended { Ok(()) } else { Ok(read?) }
    }
}
