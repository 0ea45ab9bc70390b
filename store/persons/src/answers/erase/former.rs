//! Describes the earlier versions of a person's rows to a tenant, by only the facts that its deliveries have shown.

use std::collections::{BTreeMap, BTreeSet};

use super::{delivered::Note, versions::Shown, withheld::KeyedRows};
use crate::finding::person::{KnownRow, Person};

/// Extends the `part` of a person that the present rows of a tenant have, and the rows that only their keys identify.
pub(super) fn add(shown: &Shown, part: &mut Person, keyed: &mut Vec<KeyedRows>) {
    let present = part.clone();
    part.identifiers.extend(&shown.identifiers);
    for note in &shown.rows {
        let shape = &note.shape;
        let mut row = KnownRow::from(note);
        let now = present
            .rows
            .get(&shape.table)
            .and_then(|rows| rows.get(&note.key));
        let person = |row| Person {
            rows: [(shape.table.clone(), BTreeMap::from([(note.key, row)]))].into(),
            ..Person::default()
        };
        let is_current = now.is_some_and(|now| {
            !row.values.is_empty()
                && row.values.is_subset(&now.values)
                && row.identifiers == now.identifiers
        });
        if let (Some(key), [column]) = (note.key_as_identifier, &shape.key[..]) {
            let row = KnownRow::by_key(BTreeSet::from([key]), row.values);
            if let Some(rows) = keyed
                .iter_mut()
                .find(|rows| rows.table == shape.table && rows.key == *column)
            {
                rows.person.extend(person(row));
            } else if !is_current || keyed.iter().any(|rows| rows.table == shape.table) {
                keyed.push(KeyedRows::new(
                    &shape.table,
                    column,
                    &shape.identifiers,
                    [(note.key, row)].into(),
                    part,
                ));
            }
            continue;
        }
        if is_current {
            continue;
        }
        // With an identifier, the values must not count by themselves: a namesake can have had the key.
        if row.identifiers.is_empty() {
            row.evidence.clone_from(&row.values);
        } else if now.is_none() {
            row.distrust_key();
        }
        part.extend(person(row));
    }
    for note in &shown.rivals {
        spare(part, note);
        // One equal value would be enough for a row that only its key describes.
        for rows in keyed
            .iter_mut()
            .flat_map(|one| one.person.rows.values_mut())
        {
            rows.retain(|key, row| {
                *key != note.key || !note.digests().any(|value| row.values.contains(&value))
            });
        }
    }
}

/// Keeps a restore from taking the row of a rival because it has her identifier, and perhaps her key.
///
/// If an entry gives an identifier to a row with another key in the same table, a restore needs all values to agree.
fn spare(part: &mut Person, note: &Note) {
    let shape = &note.shape;
    let identifiers = BTreeSet::from_iter(note.identifiers());
    spare_key(part, note);
    for identifier in &identifiers & &part.identifiers {
        let rows = part.rows.entry(shape.table.clone()).or_default();
        if !rows
            .values()
            .any(|row| row.identifiers.contains(&identifier))
        {
            rows.entry(identifier)
                .or_default()
                .identifiers
                .insert(identifier);
        }
    }
}

/// Does the part of [`spare`] for a rival with both her key and her identifier.
pub(super) fn spare_key(part: &mut Person, note: &Note) {
    let shape = &note.shape;
    let identifiers = BTreeSet::from_iter(note.identifiers());
    if let Some(rows) = part.rows.get_mut(&shape.table)
        && let Some(row) = rows.get_mut(&note.key)
        && note.has_any(&row.identifiers)
        && !shape
            .key
            .iter()
            .any(|name| shape.identifiers.contains(name))
    {
        row.evidence.extend(&row.values);
        let whole = row.clone();
        row.identifiers = &row.identifiers - &identifiers;
        rows.entry(!note.key).or_insert(whole);
    }
}

/// Undoes [`spare_key`].
pub(super) fn trust_keys(person: &mut Person) {
    for rows in person.rows.values_mut() {
        for (key, whole) in rows.clone() {
            if let Some(row) = rows.get_mut(&!key) {
                row.identifiers.extend(whole.identifiers);
            }
        }
    }
}
