//! Rows of a snapshot that may be those of erased persons, and the warnings about them.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Schema, Table};

use super::{outcome::Edits, recognise::Rows};
use crate::finding::search::all_columns;
use owners::{
    PrivacyError,
    input::{Input, Row},
};

/// Maximum number of rows that one warning names.
const NAMED_MAX: usize = 10;

/// Reason for a doubt, as the end of a sentence that begins with "they".
pub(super) type Reason = &'static str;

pub(super) const SIMILAR: Reason =
    "have the key or an identifier of an erased person, but too little else agrees";
pub(super) const UNKNOWN_TENANT: Reason = "may be those of a person who was erased from one tenant, but the snapshot does not show their tenant";
pub(super) const UNKNOWN_TABLE: Reason =
    "have an identifier of an erased person, in a table that the erasure does not describe";
pub(super) const OTHER_DATABASE: Reason = "may be those of a person who was erased from a database with the same tables, but perhaps not from this one";
pub(super) const LOST_VIA: Reason =
    "name an erased person, and the snapshot lacks the column that says whose they are";
pub(super) const MAYBE_KEPT: Reason =
    "are those of an erased person, in a table that can be a kept one under an earlier name";
pub(super) const NAMESAKES: Reason =
    "have values of an erased person, in a table that the database no longer had";
pub(super) const ORPHANS: Reason =
    "refer to rows that the snapshot leaves out, which may be those of an erased person";

#[derive(Default)]
pub(super) struct Doubts {
    by_reason: BTreeMap<Reason, Rows>,
    /// Rows that the searches have attributed to erased persons, or found to name them.
    pub(super) settled: Rows,
    /// Rows in doubt that a search has taken for those of erased persons.
    pub(super) taken: Rows,
}

impl Doubts {
    pub(super) fn add(&mut self, reason: Reason, rows: &Rows) {
        if !rows.is_empty() {
            self.by_reason.entry(reason).or_default().extend(rows);
        }
    }

    /// Returns a warning for each table and reason, which names the rows that are left out.
    pub(super) fn warnings(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        edits: &Edits,
    ) -> Result<Vec<String>, PrivacyError> {
        let mut restored = BTreeMap::<_, u64>::new();
        let mut left_out = BTreeMap::<_, Vec<String>>::new();
        for (reason, rows) in &self.by_reason {
            let mut by_table = BTreeMap::<_, BTreeSet<u64>>::new();
            for row @ (table, position) in rows.difference(&self.settled) {
                let is_edited = edits
                    .get(table)
                    .is_some_and(|all| all.contains_key(position));
                if is_edited && self.taken.contains(row) {
                    by_table.entry(*table).or_default().insert(*position);
                } else {
                    *restored
                        .entry((schema.tables[*table].name(), reason))
                        .or_default() += 1;
                }
            }
            for (table, positions) in by_table {
                let table = &schema.tables[table];
                let names = left_out.entry((table.name(), reason)).or_default();
                input.rows(table, &all_columns(table), |row| {
                    if positions.contains(&row.number) {
                        names.push(name(table, row)?);
                    }
                    Ok(())
                })?;
            }
        }

        let restored = restored.into_iter().map(|((table, reason), count)| {
            format!(
                "rows of {table} that are restored, although they {reason}: {count}; check them, and run `souverain subject erase` on the restored \
                 database if they are the person's"
            )
        });
        let left_out = left_out.into_iter().map(|((table, reason), names)| {
            let (count, first) = (names.len(), names[..names.len().min(NAMED_MAX)].join(", "));
            format!(
                "rows of {table} that are left out with all that belongs to them, because they {reason}: {count} ({first}); if they are those of \
                 others, get them with `--ignore-erasures`"
            )
        });
        Ok(restored.chain(left_out).collect())
    }
}

/// Names a row by its key. Any other key than a number or a UUID can be personal, so such a row has its position instead.
fn name(table: &Table, row: Row<'_>) -> Result<String, PrivacyError> {
    if let [key] = table.primary[..]
        && let Some(value) = row.value(key)?
        && value
            .text
            .chars()
            .all(|c| c.is_ascii_hexdigit() || c == '-')
    {
        return Ok(format!("{}={}", table.columns[key].name, value.text));
    }
    Ok(format!("row {}", row.number + 1))
}
