//! Handles the tables of a snapshot that lack a `via` column of the map. Their rows can have an identifier of the person, and yet
//! belong to somebody else through a column with an earlier name.

use std::collections::BTreeSet;

use tables::schema::Schema;

use super::recognise::Rows;
use crate::finding::{
    found::{Found, neighbours},
    map::SubjectMap,
};
use owners::{PrivacyError, map::Map, model::Model};

/// Resolves a map that was `adapted` from the `declared` one, and marks the references that can stand for a lost column.
pub(super) fn resolve(
    declared: &Map,
    adapted: &mut Map,
    schema: &Schema,
) -> Result<SubjectMap, PrivacyError> {
    let mut tables = BTreeSet::new();
    for (name, rule) in &declared.personal {
        for table in schema.named(name) {
            let exists = |name: &String| table.column(name).is_ok();
            if rule.identifiers.iter().any(exists) && !rule.via.iter().all(exists) {
                tables.insert(table.index);
            }
        }
    }
    let plain = SubjectMap::resolve(adapted, schema)?;
    if tables.is_empty() {
        return Ok(plain);
    }
    let can_own = |table: usize| {
        plain.rules[table]
            .as_ref()
            .is_some_and(|rule| !rule.is_shared)
            && !plain.has_records(table)
    };
    let mut guesses = Model::new(schema, adapted)?.guesses;
    guesses.retain(|one| tables.contains(&one.child.0) && can_own(one.parent));
    adapted
        .references
        .extend(guesses.into_iter().map(|one| one.reference));
    let mut map = SubjectMap::resolve(adapted, schema)?;
    for (at, reference) in map.links.references.iter().enumerate() {
        if tables.contains(&reference.child.table)
            && reference.parents.iter().any(|key| can_own(key.table))
            && !map.is_via(at)
            && !map.is_about(at)
        {
            map.maybe_via.insert(at);
        }
    }
    Ok(map)
}

/// Returns the rows that stay, although another meaning of such a reference would make them the person's.
pub(super) fn doubts(map: &SubjectMap, found: &mut Found) -> Result<Rows, PrivacyError> {
    if map.maybe_via.is_empty() {
        return Ok(Rows::new());
    }
    let mut rows = Vec::new();
    for &row in found.naming.keys() {
        let parents = neighbours(&mut found.graph.to_parents, row)?;
        if !parents.iter().any(|one| map.is_via(one.reference)) {
            rows.push(row);
        }
    }
    for row in found.own.iter() {
        for child in neighbours(&mut found.graph.to_children, row)? {
            if map.maybe_via.contains(&child.reference) && !found.own.contains(child.row) {
                rows.push(child.row);
            }
        }
    }
    Ok(rows
        .into_iter()
        .map(|row| found.graph.locate(row))
        .collect())
}
