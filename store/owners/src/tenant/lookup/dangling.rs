//! Finds the rows whose owner is gone. No index leads to them, so this compares the keys of both tables.
//!
//! Reads nothing for foreign keys that are neither known to be broken nor in a cycle, and for tables whose rows may lack a tenant by the map.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tables::schema::{Schema, Table};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{cycles::Cycles, rounds::Round, terms};
use crate::{
    PrivacyError,
    input::Input,
    map::{Owner, Reference, ReferenceKind},
    subset::{
        keys::{KeyReader, KeyUse},
        settled::Settled,
    },
};

/// Maximum number of missing keys of one reference. Reading all rows is faster than asking for more.
const KEYS_MAX: usize = 100_000;

/// Tables in which a row names a missing owner. A session can turn foreign keys off, so the schema does not rule that out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenKeys {
    orphans: BTreeSet<String>,
    /// Tables in which the tenant column names that owner.
    pub(in crate::tenant) strays: BTreeSet<String>,
}

impl BrokenKeys {
    pub(in crate::tenant) fn insert(&mut self, table: &Table) {
        self.orphans.insert(table.own_name().to_owned());
    }
}

/// Returns true if [`find`] relies on the database for a reference, unless its table is among the [`BrokenKeys`].
pub(in crate::tenant) fn is_trusted(
    schema: &Schema,
    settled: &Settled,
    reference: &Reference,
) -> bool {
    reference.is_constraint
        && reference.kind != ReferenceKind::Part
        && schema.syntax.features().enforces_references
        && needs_owner(settled, reference)
}

/// Returns terms for at least the rows that name only missing owners or each other, or `None` if all rows must be read.
pub(super) fn find(
    input: &mut Input<'_>,
    schema: &Schema,
    settled: &Settled,
    broken: &BrokenKeys,
) -> Result<Option<Round>, PrivacyError> {
    let references = Vec::from_iter(
        settled
            .map
            .references
            .iter()
            .filter(|one| needs_owner(settled, one))
            .cloned(),
    );
    let is_enforced = |one: &Reference| {
        is_trusted(schema, settled, one)
            && !broken
                .orphans
                .contains(schema.tables[one.child.table].own_name())
    };
    let enforced = Vec::from_iter(references.iter().map(is_enforced));
    let loose = references.iter().filter(|one| !is_enforced(one));
    let parents = BTreeSet::from_iter(
        loose
            .clone()
            .flat_map(|one| &one.parents)
            .map(|key| key.table),
    );
    let mut reader = KeyReader::new(schema, &references);
    let mut present = Vec::new();
    for at in parents
        .into_iter()
        .filter(|&at| settled.paths[at].has_owners())
    {
        let uses = reader.uses_of(&schema.tables[at]);
        input.rows(&schema.tables[at], &uses.columns, |row| {
            reader.read(&uses, row, |key| {
                present.extend((!key.is_child).then(|| hash(key)));
                Ok(())
            })
        })?;
    }
    present.sort_unstable();
    let is_present =
        |key: KeyUse<'_>| enforced[key.reference] || present.binary_search(&hash(key)).is_ok();
    let cycles = Cycles::new(schema, &references, &enforced);
    let owned = cycles.owned_keys(input, schema, &mut reader, is_present)?;
    let mut missing = BTreeMap::<usize, BTreeSet<Vec<u8>>>::new();
    for at in BTreeSet::from_iter(
        loose
            .map(|one| one.child.table)
            .chain(cycles.tables.iter().copied()),
    ) {
        let uses = reader.uses_of(&schema.tables[at]);
        input.rows(&schema.tables[at], &uses.columns, |row| {
            let mut has_owner = false;
            let mut lost = None;
            reader.read(&uses, row, |key| {
                if key.is_child && !has_owner {
                    has_owner = if cycles.is_inside[key.reference] {
                        owned.contains(&hash(key))
                    } else {
                        is_present(key)
                    };
                    lost = (!has_owner).then(|| (key.reference, key.bytes.to_vec()));
                }
                Ok(())
            })?;
            if let Some((reference, key)) = lost {
                let keys = missing.entry(reference).or_default();
                keys.extend((keys.len() <= KEYS_MAX).then_some(key));
            }
            Ok(())
        })?;
    }
    Ok(missing
        .into_iter()
        .try_fold(Round::new(), |mut round, (at, keys)| {
            let all = (keys.len() <= KEYS_MAX).then(|| Vec::from_iter(keys))?;
            let term = terms::children(schema, &references[at], &all)?;
            round
                .entry(references[at].child.table)
                .or_default()
                .push(term);
            Some(round)
        }))
}

/// Returns true if a reference gives rows their tenant, and nothing would explain a row without one.
fn needs_owner(settled: &Settled, reference: &Reference) -> bool {
    let table = reference.child.table;
    let rule = settled.scope.rule(table);
    settled.owns(reference)
        && settled.is_partial(table)
        && settled.paths[table].column().is_none()
        && reference
            .parents
            .iter()
            .any(|key| settled.paths[key.table].has_owners())
        && rule.missing.is_none()
        && rule.owner != Some(Owner::Person)
}

pub(super) fn hash(key: KeyUse<'_>) -> u64 {
    xxh3_64_with_seed(key.bytes, key.target as u64)
}
