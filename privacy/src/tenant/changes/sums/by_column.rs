//! Sums of tenants that share their tables.

use std::{collections::BTreeSet, ops::Range};

use snapshot::{source::SourceError, writing::Stopped};
use tables::{
    database::{Database, Description, LineVisitor, Scan, VersionScan},
    schema::Table,
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{Context, Sum, common, lent::LentColumns, versions::VersionReader};
use crate::{
    PrivacyError,
    input::{Input, stop_if_asked},
    map::{Owner, ReferenceKind},
    model::TableKind,
    subset::{keys::KeyReader, paths::Path, settled::Settled},
    tenant::division::excerpts::{Claim, Excerpts},
};

pub(super) fn sums(
    reader: &mut VersionReader<'_>,
    context: &Context<'_>,
    settled: &Settled,
) -> Result<Vec<Sum>, PrivacyError> {
    let mut shared = common::of_decisions(&mut reader.input, context, settled)?;
    let progress = reader.input.progress.clone();
    let mut recorder = Recorder {
        reader,
        tables: VersionedTable::all(context, settled),
    };
    let mut input = Input::new(Box::new(&mut recorder), &progress);
    let excerpts = Excerpts::read(&mut input, context.schema, settled, context.ids)?;
    drop(input);
    let tables = recorder.tables;
    for (at, table) in tables.iter().enumerate() {
        assert_eq!(
            table.whole.len(),
            excerpts.tables()[at].len(),
            "each row has a version"
        );
        if settled.paths[at] == Path::Whole {
            shared.add_rows(at, table.whole.iter().copied().fold(0, u64::wrapping_add));
        }
    }
    let mut sums = Vec::new();
    for (tenant, rows) in excerpts.search() {
        stop_if_asked(&progress)?;
        let mut sum = shared;
        let mut rest = &rows[..];
        while let Some(&first) = rest.first() {
            let at = excerpts.tables().partition_point(|rows| rows.end <= first);
            let Range { start, end } = excerpts.tables()[at];
            let (own, later) = rest.split_at(rest.partition_point(|&row| row < end));
            let version = |&row: &u32| {
                tables[at].version((row - start) as usize, || excerpts.claim(tenant, row))
            };
            sum.add_rows(at, own.iter().map(version).fold(0, u64::wrapping_add));
            rest = later;
        }
        sums.push(sum);
    }
    Ok(sums)
}

/// Returns the columns of a table that the rule for rows reads.
pub(super) fn key_columns(keys: &KeyReader<'_>, settled: &Settled, table: &Table) -> Vec<usize> {
    let mut columns = BTreeSet::from_iter(keys.uses_of(table).columns);
    columns.extend(settled.paths[table.index].column());
    if let Some(rules) = &settled.scope.rules {
        columns.extend(&rules[table.index].owner_columns);
    }
    columns.into_iter().collect()
}

/// Database that returns the keys of rows, and keeps their versions.
struct Recorder<'r, 'a> {
    reader: &'r mut VersionReader<'a>,
    tables: Vec<VersionedTable<'r>>,
}

struct VersionedTable<'a> {
    table: &'a Table,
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
        let references = settled.all_references();
        let reader = KeyReader::new(context.schema, &references);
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
                may_merge: !parents.contains(&at) && keys == settled.paths[at].column().as_slice(),
                has_persons: settled.scope.owner(at) == Some(Owner::Person),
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
    if scope.rules.is_none() {
        return BTreeSet::new();
    }
    let lends = |table: &&Table| {
        matches!(settled.paths[table.index], Path::Parent(_))
            || scope.lists_columns(table.index)
            || context.model.is(table, TableKind::Persons)
    };
    let memberships = settled.map.references.iter().filter(|one| {
        one.kind == ReferenceKind::Part && scope.owner(one.child.table) == Some(Owner::Person)
    });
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

impl Database for Recorder<'_, '_> {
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
