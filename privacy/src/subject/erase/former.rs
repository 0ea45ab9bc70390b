//! Describes a person to a tenant whose rows no longer name her, by only the facts that its deliveries have shown.

use std::collections::BTreeMap;

use super::{
    delivered::{DeliveredPersons, NO_IDENTIFIER, NO_VALUE, SHOWN, VALUES_MAX, in_table},
    withheld::{KeyedRows, may_be_reused},
};
use crate::{
    PrivacyError,
    subject::{
        person::{self, KnownRow, Person},
        search::Search,
    },
};

/// Extends the `part` of a person that the present rows of a tenant have. Returns the rows that only their keys identify.
pub(super) fn add(
    search: &mut Search<'_>,
    whole: &Person,
    delivered: &DeliveredPersons,
    part: &mut Person,
) -> Result<Vec<KeyedRows>, PrivacyError> {
    let mut identifiers = &whole.identifiers - &part.identifiers;
    identifiers.retain(|&one| delivered.has(one, SHOWN));
    let mut former = Person::default();
    for (table, rows) in &whole.rows {
        let mut found = BTreeMap::new();
        for (&key, row) in rows {
            let shown = delivered.shown_with(key, &row.identifiers);
            if !shown.is_empty() {
                found.insert(
                    key,
                    row.reduced(shown, delivered.shown_with(key, &row.values)),
                );
            }
        }
        let mut others = identifiers.clone();
        others.retain(|one| {
            delivered.has(*one, in_table(table))
                && !found.values().any(|row| row.identifiers.contains(one))
        });
        // The tenant must not learn the key. Without a row, the entry would erase an earlier holder of the identifier too.
        for row in rows.values() {
            for &one in row.identifiers.intersection(&others) {
                found.insert(
                    one,
                    row.reduced([one].into(), delivered.shown_with(one, &row.values)),
                );
            }
        }
        found.retain(|key, _| !part.has_key(table, *key));
        former
            .rows
            .extend((!found.is_empty()).then(|| (table.clone(), found)));
    }
    former.identifiers = identifiers;
    part.extend(former);
    keyed_rows(search, whole, delivered, part)
}

/// Finds the rows outside `part` that deliveries have shown without identifiers, or with earlier ones.
fn keyed_rows(
    search: &mut Search<'_>,
    whole: &Person,
    delivered: &DeliveredPersons,
    part: &Person,
) -> Result<Vec<KeyedRows>, PrivacyError> {
    let mut keyed = Vec::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let (Some(rule), Some(rows), &[column]) =
            (rule, whole.rows.get(table.name()), &table.primary[..])
        else {
            continue;
        };
        let is_reused = may_be_reused(&search.schema, table, column);
        let mut wanted = BTreeMap::new();
        for (&key, row) in rows
            .iter()
            .filter(|(key, _)| !part.has_key(table.name(), **key))
        {
            let shown = delivered.shown_with(key, &row.values);
            let is_same = match shown.len() {
                0 => !is_reused && delivered.has(key, NO_VALUE),
                // A first and a last name do not outweigh another address: a namesake can have got the key.
                1..VALUES_MAX => !is_reused || delivered.has(key, NO_IDENTIFIER),
                _ => true,
            };
            wanted.extend(is_same.then_some((key, shown)));
        }
        if wanted.is_empty() {
            continue;
        }
        let mut by_key = BTreeMap::new();
        search.input.rows(table, &[column], |row| {
            if let Some((key, shown)) = wanted.remove_entry(&person::key(row)?) {
                by_key.insert(
                    key,
                    KnownRow::by_key(person::identifiers(row, &[column])?, shown),
                );
            }
            Ok(())
        })?;
        keyed.extend(KeyedRows::new(
            table,
            &rule.declared.identifiers,
            by_key,
            part,
        ));
    }
    Ok(keyed)
}
