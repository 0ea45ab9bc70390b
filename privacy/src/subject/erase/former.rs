//! Describes the earlier versions of a person's rows to a tenant, by only the facts that its deliveries have shown.

use std::collections::{BTreeMap, BTreeSet};

use super::{delivered::tag, versions::Shown, withheld::KeyedRows};
use crate::subject::{
    person::{KnownRow, Person},
    search::Search,
};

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
}
