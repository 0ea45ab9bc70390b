//! Tells new rows from those that have moved to the tenant. The snapshot of one tenant lacks the keys of both kinds.

use std::collections::HashMap;

use tables::{database::Record, schema::ColumnDefinition};

use super::{
    Plan,
    diff::identities,
    layout::{Group, Row, project},
    refusal, refuse_any,
    wanted::{Origin, Wanted},
};
use crate::{
    PrivacyError,
    subset::paths::Path,
    tenant::census::{Creation, creation_columns},
};

const REMEDY: &str = "give moved rows back in the application, or choose a later or a whole snapshot; `--delete-older-rows` deletes them";
/// Greater keys can be random, so their order shows nothing.
const COUNTER_MAX: i64 = 1 << 40;
/// The time of a snapshot can lack its fraction of a second.
const PRECISION_MS: i128 = 1000;

/// Age of a row, compared with the snapshot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Age {
    /// This column shows it.
    Older(usize),
    Unknown,
    Newer,
}

/// Column with times of creation.
struct Clock {
    column: usize,
    is_utc: bool,
    /// Lower bound of the newest time in the snapshot.
    newest_ms: Option<i128>,
}

impl Plan<'_> {
    /// Fails if a row would be deleted that can have existed at `time_ms`, when the snapshot of one tenant was made without it.
    pub fn check_arrivals(&self, wanted: &Wanted, time_ms: u64) -> Result<(), PrivacyError> {
        if matches!(wanted.origin, Origin::Whole | Origin::Part) {
            return Ok(());
        }
        let layout = self.layout();
        let mut older = Vec::new();
        let mut unknown = Vec::new();
        for (at, group) in layout.groups.iter().enumerate() {
            if group.path == Path::Schema || self.diffs[at].deleted.is_empty() {
                continue;
            }
            for (row, age) in self.ages(at, time_ms.into()) {
                match age {
                    // Only an undo deletes a whole tenant, and its put-back has inserted an older row.
                    Age::Newer if layout.tenants == Some(at) && self.expected[at].is_empty() => {
                        return Err(refusal(
                            "cannot undo the import: the id of its tenant now belongs to another row",
                            "the database is unchanged; if that tenant must go, delete it in the application",
                        ));
                    }
                    Age::Newer => {}
                    // An undo deletes the old rows that its put-back has inserted.
                    Age::Older(column) if wanted.origin == Origin::Delivery => {
                        let name = layout.name_of(group, &row.record);
                        older.push(format!("{name}, by its {}", group.columns[column]));
                    }
                    _ => unknown.push((group, row)),
                }
            }
        }
        refuse_any(
            "these rows seem older than the snapshot, which lacks them, so they can have come from another tenant",
            &older,
            REMEDY,
        )?;
        let deleted = self.diffs.iter().enumerate().flat_map(|(at, diff)| {
            (diff.deleted.iter()).map(move |&row| (&layout.groups[at], &self.present.own[at][row]))
        });
        let rules = [rule(deleted), rule(unknown.iter().copied())];
        if unknown.is_empty() || rules.iter().any(|rule| wanted.left_out.contains(rule)) {
            return Ok(());
        }
        let names = unknown
            .iter()
            .map(|(group, row)| layout.name_of(group, &row.record));
        refuse_any(
            "the snapshot lacks these rows, which can be new, or can have come from another tenant",
            &Vec::from_iter(names),
            REMEDY,
        )
    }

    /// Returns a rule for the selection of the undo snapshot, by which the undo recognises the inserted rows.
    pub(super) fn rule_of_inserted(&self) -> String {
        rule(self.diffs.iter().enumerate().flat_map(|(at, diff)| {
            let group = &self.layout().groups[at];
            (diff.inserted.iter()).map(move |&row| (group, &self.expected[at][row]))
        }))
    }

    /// Returns the rows of a group that would be deleted, and that the snapshot lacks.
    fn ages(&self, at: usize, time_ms: i128) -> Vec<(&Row, Age)> {
        let group = &self.layout().groups[at];
        let clocks = self.clocks(at);
        let counter = self.highest_key(at);
        let columns = Vec::from_iter(clocks.iter().map(|clock| clock.column));
        let known = identities(group, &self.expected[at]);
        // A changed row is deleted and inserted if it has no key, or a new one.
        let mut returning = HashMap::<Record, usize>::new();
        for &row in &self.diffs[at].inserted {
            let times = project(&self.expected[at][row].record, &columns);
            *returning.entry(times).or_default() += 1;
        }
        let mut ages = Vec::new();
        for &position in &self.diffs[at].deleted {
            let row = &self.present.own[at][position];
            if !group.key.is_empty() && known.contains(&group.identity(&row.record)) {
                continue;
            }
            let by_time = clocks.iter().filter_map(|clock| {
                let [earliest, latest] = self.created(row, clock.column, clock.is_utc)?;
                Some(if earliest >= time_ms + PRECISION_MS {
                    // A migration can have given its own time to all rows.
                    if clock.column < group.known {
                        Age::Newer
                    } else {
                        Age::Unknown
                    }
                } else if latest <= time_ms || Some(earliest) < clock.newest_ms {
                    Age::Older(clock.column)
                } else {
                    Age::Unknown
                })
            });
            let mut age = by_time.min().unwrap_or(Age::Unknown);
            if let Some((column, highest)) = counter {
                let is_below = self.number(row, column).is_some_and(|key| key < highest);
                if age == Age::Unknown && is_below {
                    age = Age::Older(column);
                }
            } else if matches!(age, Age::Older(_))
                && let Some(count) = returning.get_mut(&project(&row.record, &columns))
                && *count > 0
            {
                *count -= 1;
                age = Age::Unknown;
            }
            ages.push((row, age));
        }
        ages
    }

    fn clocks(&self, at: usize) -> Vec<Clock> {
        let schema = &self.layout().schema;
        let group = &self.layout().groups[at];
        let table = &schema.tables[group.tables[0]];
        let clock = |own: usize| {
            let column = group.position(&table.columns[own].name)?;
            // Only SQLite has no time zone for each session.
            let is_utc = !schema.syntax.features().is_strict
                && schema
                    .definition(table, own)
                    .is_some_and(ColumnDefinition::takes_present_time);
            let times =
                (self.expected[at].iter()).filter_map(|row| self.created(row, column, is_utc));
            Some(Clock {
                column,
                is_utc,
                newest_ms: times.map(|[earliest, _]| earliest).max(),
            })
        };
        creation_columns(schema, table)
            .into_iter()
            .filter_map(clock)
            .collect()
    }

    /// Returns the column that numbers the rows of a group, and a number below which no later row gets its key.
    fn highest_key(&self, at: usize) -> Option<(usize, i64)> {
        let layout = self.layout();
        let schema = &layout.schema;
        let group = &layout.groups[at];
        let column = match group.key[..] {
            [only] => only,
            _ => group.position("id").filter(|id| group.key.contains(id))?,
        };
        let is_reference = (layout.links.iter())
            .any(|link| link.child.group == at && link.child.columns.contains(&column));
        if is_reference || !group.domains[column].is_number() {
            return None;
        }
        let table = &schema.tables[group.tables[0]];
        let own = table.column(&group.columns[column]).ok()?;
        // By default, SQLite continues after the highest key that is left.
        let only_grows = schema.syntax.features().is_strict
            || schema
                .definition(table, own)
                .is_some_and(ColumnDefinition::never_reuses_keys);
        let present = identities(group, &self.present.own[at]);
        let rows = (self.expected[at].iter())
            .filter(|row| only_grows || present.contains(&group.identity(&row.record)));
        let highest = rows.filter_map(|row| self.number(row, column)).max();
        Some((
            column,
            highest
                .filter(|key| (0..COUNTER_MAX).contains(key))
                .unwrap_or(i64::MIN),
        ))
    }

    fn created(&self, row: &Row, column: usize, is_utc: bool) -> Option<[i128; 2]> {
        let value = self.layout().value(&row.record, column)?;
        Creation::new(&value.text, "").bounds_ms(is_utc)
    }

    fn number(&self, row: &Row, column: usize) -> Option<i64> {
        self.layout().value(&row.record, column)?.text.parse().ok()
    }
}

/// Describes some rows by a checksum of their keys, in any order.
fn rule<'r>(rows: impl Iterator<Item = (&'r Group, &'r Row)>) -> String {
    let mut keys =
        Vec::from_iter(rows.map(|(group, row)| (&group.name, group.identity(&row.record))));
    keys.sort_unstable();
    let mut hasher = blake3::Hasher::new();
    for (table, key) in keys {
        hasher
            .update(table.as_bytes())
            .update(&[0])
            .update(&key)
            .update(&[0]);
    }
    format!("inserted rows ({})", &hasher.finalize().to_hex()[..8])
}
