//! Describes the earlier versions of a person's rows to a tenant, by only the facts that its deliveries have shown.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    delivered::{Note, tag},
    versions::Shown,
    withheld::KeyedRows,
};
use crate::subject::{
    person::{Digest, KnownRow, Person},
    search::Search,
};

/// Table for rows whose keys must not count. In each real table, a restore then needs an identifier and one of their values.
const ANY_TABLE: &str = "(any table)";

/// Extends the `part` of a person that the present rows of a tenant have, and the rows that only their keys identify.
pub(super) fn add(
    search: &Search<'_>,
    shown: &Shown,
    part: &mut Person,
    keyed: &mut Vec<KeyedRows>,
) {
    let present = part.clone();
    part.identifiers.extend(&shown.identifiers);
    for note in &shown.rows {
        let mut tables = search.schema.tables.iter().zip(&search.map.rules);
        let Some((table, Some(rule))) = tables.find(|(table, _)| tag(table.name()) == note.table)
        else {
            add_without_key(part, note.key, KnownRow::from(note));
            continue;
        };
        let mut row = KnownRow::from(note);
        let now = present
            .rows
            .get(table.name())
            .and_then(|rows| rows.get(&note.key));
        let same_table = keyed.iter_mut().find(|rows| rows.table == table.name());
        let is_current = now.is_some_and(|now| {
            !row.values.is_empty()
                && row.values.is_subset(&now.values)
                && row.identifiers == now.identifiers
        });
        if is_current {
            continue;
        }
        let person = |row| Person {
            rows: [(table.name().to_owned(), BTreeMap::from([(note.key, row)]))].into(),
            ..Person::default()
        };
        if let Some(key) = note.key_as_identifier.filter(|_| table.primary.len() == 1) {
            let row = KnownRow::by_key(BTreeSet::from([key]), row.values);
            if let Some(rows) = same_table {
                rows.person.extend(person(row));
            } else {
                keyed.extend(KeyedRows::new(
                    table,
                    &rule.declared.identifiers,
                    [(note.key, row)].into(),
                    part,
                ));
            }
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
    for note in &shown.lookalikes {
        spare(part, note);
    }
}

/// Keeps a restore from taking a row in doubt because it has both her key and her identifier.
fn spare(part: &mut Person, note: &Note) {
    let table = part
        .rows
        .iter_mut()
        .find(|(name, _)| tag(name) == note.table);
    if let Some(row) = table.and_then(|(_, rows)| rows.get_mut(&note.key))
        && note.has_any(&row.identifiers)
    {
        let whole = row.clone();
        row.identifiers = &row.identifiers - &note.identifiers().collect();
        row.evidence.extend(&whole.values);
        add_without_key(part, note.key, whole);
    }
}

fn add_without_key(part: &mut Person, key: Digest, mut row: KnownRow) {
    // A restore expects a value for each identifier.
    row.values.extend(&row.identifiers);
    part.extend(Person {
        rows: [(ANY_TABLE.to_owned(), BTreeMap::from([(key, row)]))].into(),
        ..Person::default()
    });
}
