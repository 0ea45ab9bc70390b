//! Finds the copies of erased texts in the full-text tables of SQLite. No key links them to their rows.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use tables::{
    database::Scan,
    rows::{Value, ValueKind},
    schema::{Schema, Table},
};

use super::{outcome::Edits, recognise::Rows};
use crate::finding::search::all_columns;
use owners::{
    PrivacyError,
    input::{Input, Row},
};

/// Length in bytes from which a text of one row identifies its copy: inside a text with the key of that row, and anywhere as a whole.
const PART_LEN_MIN: usize = 4;
const WHOLE_LEN_MIN: usize = 16;
/// Key and value of the row in which FTS5 describes an empty index.
const EMPTY_STRUCTURE: (&str, &str) = ("10", "\\x00000000000000");

/// Texts that edits remove.
#[derive(Default)]
struct Removed {
    by_key: HashMap<String, Vec<String>>,
    /// Those that no remaining row of their tables has.
    unique: HashSet<String>,
}

/// Returns the rows in the content of some full-text tables that are copies of what `edits` remove.
pub(super) fn copies(
    input: &mut Input<'_>,
    schema: &Schema,
    edits: &Edits,
    is_searched: impl Fn(&str) -> bool,
) -> Result<Rows, PrivacyError> {
    let mut rows = Rows::new();
    let mut contents = Vec::from_iter(schema.tables.iter());
    contents.retain(|table| part(table) == Some("content") && is_searched(table.name()));
    if contents.is_empty() {
        return Ok(rows);
    }
    let removed = Removed::read(input, schema, edits)?;
    for table in contents {
        input.rows(table, &all_columns(table), |row| {
            let key = row.value(0)?.map(|key| key.text).unwrap_or_default();
            let texts = texts(row, |column| column > 0)?;
            rows.extend(
                removed
                    .has(&key, &texts)
                    .then_some((table.index, row.number)),
            );
            Ok(())
        })?;
    }
    Ok(rows)
}

/// Leaves out the copies, and empties each index that can have their words: a restore builds it again. Returns the emptied tables.
pub(super) fn clear(
    input: &mut Input<'_>,
    schema: &Schema,
    edits: &mut Edits,
) -> Result<BTreeSet<usize>, PrivacyError> {
    let name = |table: &usize| schema.tables[*table].name();
    let changed = BTreeSet::from_iter(edits.keys().map(|table| name(table).to_lowercase()));
    let mut stale = BTreeSet::new();
    if changed.is_empty() {
        return Ok(BTreeSet::new());
    }
    for (table, position) in copies(input, schema, edits, |_| true)? {
        edits.entry(table).or_default().insert(position, None);
        stale.insert(name(&table));
    }
    for table in &schema.tables {
        let parts = schema
            .tables
            .iter()
            .filter(|one| one.name() == table.name());
        if matches!(part(table), Some("idx" | "segdir"))
            && parts.into_iter().all(|one| part(one) != Some("content"))
        {
            let sources = schema.names_in_triggers_with(table.name());
            stale.extend(
                (sources.is_empty() || !sources.is_disjoint(&changed)).then(|| table.name()),
            );
        }
    }

    let mut emptied = BTreeSet::new();
    for table in schema
        .tables
        .iter()
        .filter(|table| stale.contains(table.name()))
    {
        if matches!(part(table), None | Some("content" | "config")) {
            continue;
        }
        let (rows, mut fields) = (edits.entry(table.index).or_default(), Vec::new());
        input.lines(Scan::all(table.index), |position, line| {
            let (key, text) = EMPTY_STRUCTURE;
            let first = Row::split(table, position, line, &mut fields)?.value(0)?;
            let is_structure =
                part(table) == Some("data") && first.is_some_and(|own| own.text == key);
            let value = Value {
                kind: ValueKind::Binary,
                text: text.into(),
            };
            rows.insert(
                position,
                is_structure.then(|| BTreeMap::from([(1, Some(value))])),
            );
            Ok(())
        })?;
        emptied.insert(table.index);
    }
    Ok(emptied)
}

impl Removed {
    fn read(input: &mut Input<'_>, schema: &Schema, edits: &Edits) -> Result<Self, PrivacyError> {
        let mut removed = Self::default();
        for removes in [true, false] {
            for (table, rows) in edits {
                let table = &schema.tables[*table];
                input.rows(table, &all_columns(table), |row| {
                    let edit = rows.get(&row.number);
                    if removes && edit.is_none() {
                        return Ok(());
                    }
                    let is_removed = |column| {
                        edit.is_some_and(|edit| {
                            edit.as_ref().is_none_or(|new| new.contains_key(&column))
                        })
                    };
                    let texts = texts(row, |column| is_removed(column) == removes)?;
                    if !removes {
                        texts
                            .iter()
                            .for_each(|text| _ = removed.unique.remove(text));
                        return Ok(());
                    }
                    removed.unique.extend(texts.clone());
                    if let [key] = table.primary[..]
                        && let Some(key) = row.value(key)?
                    {
                        removed
                            .by_key
                            .entry(key.text.into_owned())
                            .or_default()
                            .extend(texts);
                    }
                    Ok(())
                })?;
            }
        }
        Ok(removed)
    }

    fn has(&self, key: &str, texts: &[String]) -> bool {
        let longest = texts.iter().map(String::len).max();
        let is_copy = |own: &String, text: &String| {
            (own == text && Some(text.len()) == longest)
                || (own.len() >= PART_LEN_MIN && self.unique.contains(own) && text.contains(own))
        };
        let own = self.by_key.get(key).map_or(&[][..], Vec::as_slice);
        texts.iter().any(|text| {
            (self.unique.contains(text) && (text.len() >= WHOLE_LEN_MIN || text.contains('@')))
                || own.iter().any(|own| is_copy(own, text))
        })
    }
}

/// Returns the ending of a table that holds a part of a virtual table.
fn part(table: &Table) -> Option<&str> {
    let (_, ending) = table.description.name.rsplit_once('_')?;
    table.is_shadow.then_some(ending)
}

fn texts(row: Row<'_>, is_wanted: impl Fn(usize) -> bool) -> Result<Vec<String>, PrivacyError> {
    let mut texts = Vec::new();
    for column in (0..row.table.columns.len()).filter(|column| is_wanted(*column)) {
        let value = row.value(column)?.filter(|value| !value.text.is_empty());
        texts.extend(value.map(|value| value.text.into_owned()));
    }
    // A number is in too many rows.
    texts.retain(|text| text.parse::<f64>().is_err());
    Ok(texts)
}
