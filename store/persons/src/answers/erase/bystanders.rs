//! Detects that a trigger or a rule changed rows that an erasure must leave alone.

use std::collections::{BTreeMap, HashMap};

use tables::{database::Edit, schema::Statement};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    StoredMap, failure,
    finding::{
        map::unclassified,
        person,
        search::{Search, all_columns},
    },
};
use owners::{PrivacyError, input::Row};

/// The rows that must remain after some edits: for each table, the number of rows with each hash.
#[derive(Default)]
pub(super) struct Bystanders(Vec<(usize, HashMap<u64, u64>)>);

impl Bystanders {
    /// Reads all tables, unless the database has neither triggers nor rules.
    pub(super) fn read(
        stored: &StoredMap,
        search: &mut Search<'_>,
        edits: &[Edit],
    ) -> Result<Self, PrivacyError> {
        // These engines hide triggers from an account without the privilege for them, and the source then warns.
        let may_hide = search.schema.syntax.features().has_inline_definitions
            && !search
                .input
                .database
                .description()
                .source
                .warnings
                .is_empty();
        let has_triggers = may_hide
            || search
                .schema
                .statements()
                .iter()
                .any(Statement::may_create_trigger);
        let (mut tables, unclassified) = (Vec::new(), unclassified(&stored.map, &search.schema));
        for table in search
            .schema
            .user_tables()
            .filter(|table| has_triggers && !table.is_shadow)
        {
            let of_table = edits.iter().filter(|edit| edit.table == table.index);
            let is_deleted: BTreeMap<u64, bool> = of_table
                .flat_map(|edit| edit.rows.iter().map(|&row| (row, edit.values.is_none())))
                .collect();
            // Triggers may update a table without personal data, such as one with counters.
            let may_change = search.map.rules[table.index].is_none()
                && !unclassified.iter().any(|name| name == table.name());
            let mut rows = HashMap::new();
            search.input.rows(table, &all_columns(table), |row| {
                let hash = match is_deleted.get(&row.number) {
                    Some(true) => return Ok(()),
                    None if !may_change => xxh3_64(row.line),
                    _ => key_hash(row)?,
                };
                *rows.entry(hash).or_default() += 1;
                Ok(())
            })?;
            tables.push((table.index, rows));
        }
        Ok(Self(tables))
    }

    /// Fails if one of the rows is gone or changed. New rows are allowed.
    pub(super) fn check(self, search: &mut Search<'_>) -> Result<(), PrivacyError> {
        for (table, mut rows) in self.0 {
            let table = &search.schema.tables[table];
            search.input.rows(table, &all_columns(table), |row| {
                for hash in [xxh3_64(row.line), key_hash(row)?] {
                    if let Some(count @ 1..) = rows.get_mut(&hash) {
                        *count -= 1;
                        break;
                    }
                }
                Ok(())
            })?;
            let lost: u64 = rows.values().sum();
            if lost > 0 {
                return Err(failure(
                    format!(
                        "a trigger or a rule deletes or changes rows of the table {} that are not in the plan: {lost}",
                        table.name()
                    ),
                    "nothing was erased; if these rows are the person's, add them to the map; otherwise correct the trigger, or \
                     disable it during the erasure",
                ));
            }
        }
        Ok(())
    }
}

/// Returns a hash that no update changes. Without a primary key, rows can only be counted.
fn key_hash(row: Row<'_>) -> Result<u64, PrivacyError> {
    Ok(if row.table.primary.is_empty() {
        0
    } else {
        (person::key(row)? >> 64) as u64
    })
}
