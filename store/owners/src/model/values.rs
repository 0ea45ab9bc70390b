//! Hashes of the values that can be keys, from which a draft finds references. No run does so.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use tables::{
    database::Scan,
    schema::{Schema, Table},
    values::{Type, TypeKind},
};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{ColumnId, Guess, Model, purposes};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::DeclaredReference,
};

/// Hash of NULL, and of an empty text.
pub const NULL: u64 = 0;

/// Number of the first rows of which all possible keys are read.
const SAMPLE_LEN: u64 = 2000;

/// Lengths of a value that does not equal a key by chance.
const DISTINCT_LENS: std::ops::RangeInclusive<usize> = 12..=80;

/// Values that applications write instead of NULL in a reference.
pub(crate) const NO_ROW: [&str; 3] = ["0", "-1", "00000000-0000-0000-0000-000000000000"];

/// Maximum number of texts that are kept of a column with types.
const TYPES_MAX: usize = 2000;

/// Memory holds 8 bytes for each key. All partitions of a table count as the first.
#[derive(Default)]
pub struct Values {
    lens: HashMap<usize, usize>,
    /// A column that is not likely to hold keys has only the first rows.
    columns: BTreeMap<ColumnId, Vec<u64>>,
    /// Columns with values such as UUIDs.
    distinct: BTreeSet<ColumnId>,
}

pub fn hash(domain: &Type, text: &str) -> u64 {
    let text = domain.canonical(text.trim_end());
    if text.is_empty() {
        NULL
    } else if text.bytes().any(|byte| byte.is_ascii_uppercase()) {
        xxh3_64(text.to_ascii_lowercase().as_bytes())
    } else {
        xxh3_64(text.as_bytes())
    }
}

/// Returns true for the hash of NULL, or of a value that stands for it.
pub fn is_blank(value: u64) -> bool {
    value == NULL || NO_ROW.iter().any(|text| xxh3_64(text.as_bytes()) == value)
}

/// Returns the texts of a column with types, by their hashes.
pub fn texts(
    input: &mut Input<'_>,
    schema: &Schema,
    (table, column): ColumnId,
) -> Result<BTreeMap<u64, String>, PrivacyError> {
    let mut texts = BTreeMap::new();
    for (table, column) in schema.find_column(&schema.tables[table].label(column))? {
        input.rows(table, &[column], |row| {
            if let Some(value) = row.value(column)?
                && !value.text.is_empty()
                && texts.len() < TYPES_MAX
            {
                texts
                    .entry(hash(&table.columns[column].domain, &value.text))
                    .or_insert_with(|| value.text.into_owned());
            }
            Ok(())
        })?;
    }
    Ok(texts)
}

impl Values {
    /// Reads all rows of only these columns.
    pub(super) fn read_columns(
        input: &mut Input<'_>,
        model: &Model<'_>,
        wanted: &BTreeSet<ColumnId>,
    ) -> Result<Self, PrivacyError> {
        let mut values = Self::default();
        let wanted: Vec<ColumnId> = wanted.iter().copied().collect();
        for ids in wanted.chunk_by(|a, b| a.0 == b.0) {
            let table = &model.index.schema.tables[ids[0].0];
            let columns: Vec<usize> = ids.iter().map(|id| id.1).collect();
            values.read_table(input, model, table, &columns, None)?;
        }
        Ok(values)
    }

    /// Reads all rows of the `wanted` columns and of those with values such as UUIDs, and the first rows of the others.
    pub fn read(
        input: &mut Input<'_>,
        model: &Model<'_>,
        tables: &[&Table],
        is_wanted: impl Fn(&Table, usize) -> bool,
    ) -> Result<Self, PrivacyError> {
        let mut values = Self::default();
        for &table in tables {
            let can_be_key = |column: &usize| {
                let own = &table.columns[*column];
                let is_short = own.domain.kind == TypeKind::Binary
                    && (table.primary == [*column] || purposes::looks_like_key(table, *column));
                is_wanted(table, *column)
                    || (!own.is_rowid && (is_short || super::guess::can_be_key(&own.domain)))
            };
            let mut columns = Vec::from_iter((0..table.columns.len()).filter(can_be_key));
            if !values.read_table(input, model, table, &columns, Some(SAMPLE_LEN))? {
                columns.retain(|&column| {
                    is_wanted(table, column) || values.distinct.contains(&(table.index, column))
                });
                if !columns.is_empty() {
                    values.read_table(input, model, table, &columns, None)?;
                }
            }
        }
        Ok(values)
    }

    /// Returns true if it has read all rows.
    fn read_table(
        &mut self,
        input: &mut Input<'_>,
        model: &Model<'_>,
        table: &Table,
        columns: &[usize],
        limit: Option<u64>,
    ) -> Result<bool, PrivacyError> {
        let mut hashes = vec![Vec::new(); columns.len()];
        // Number of distinct values, less that of the others.
        let mut votes = vec![0_i64; columns.len()];
        let mut len = 0;
        for part in model.index.schema.named(table.name()) {
            let own = columns
                .iter()
                .map(|&column| part.column(&table.columns[column].name));
            let own = own.collect::<Result<Vec<_>, _>>()?;
            let scan = Scan {
                table: part.index,
                columns: Some(&own),
                limit: limit.map(|limit| limit - len),
            };
            let mut fields = Vec::new();
            len += input.lines(scan, |number, line| {
                let row = Row::split(part, number, line, &mut fields)?;
                for (at, &column) in own.iter().enumerate() {
                    // A value that cannot be decoded is no key.
                    let text = row
                        .value(column)
                        .ok()
                        .flatten()
                        .map(|value| value.text)
                        .unwrap_or_default();
                    hashes[at].push(hash(&part.columns[column].domain, &text));
                    if limit.is_some() && !text.is_empty() {
                        votes[at] += if is_distinct(text.trim_end()) { 1 } else { -1 };
                    }
                }
                Ok(())
            })?;
            if Some(len) == limit {
                break;
            }
        }
        for ((&column, hashes), votes) in columns.iter().zip(hashes).zip(votes) {
            self.columns.insert((table.index, column), hashes);
            self.distinct
                .extend((votes > 0).then_some((table.index, column)));
        }
        self.lens.insert(table.index, len as usize);
        Ok(Some(len) != limit)
    }

    /// Replaces a value of a column with NULL. Returns true if a row had it.
    pub fn forget(&mut self, column: ColumnId, value: u64) -> bool {
        let mut was_there = false;
        for own in self
            .columns
            .get_mut(&column)
            .into_iter()
            .flatten()
            .filter(|own| **own == value)
        {
            *own = NULL;
            was_there = true;
        }
        was_there
    }

    pub fn len(&self, table: usize) -> usize {
        self.lens.get(&table).copied().unwrap_or_default()
    }

    pub fn of(&self, column: ColumnId) -> &[u64] {
        self.columns.get(&column).map_or(&[], Vec::as_slice)
    }

    /// Returns the different values of a column that can name a row.
    pub fn set(&self, column: ColumnId) -> HashSet<u64> {
        let mut set: HashSet<u64> = self.of(column).iter().copied().collect();
        set.retain(|value| !is_blank(*value));
        set
    }

    /// Returns the hash of a key in each row, or [`NULL`] if a part of it is NULL.
    pub fn keys(&self, table: usize, columns: &[usize]) -> Vec<u64> {
        let mut keys = self.of((table, columns[0])).to_vec();
        for &column in &columns[1..] {
            let join = |(&key, &part): (&u64, &u64)| {
                if key == NULL || part == NULL {
                    NULL
                } else {
                    xxh3_64_with_seed(&part.to_le_bytes(), key)
                }
            };
            keys = keys
                .iter()
                .zip(self.of((table, column)))
                .map(join)
                .collect();
        }
        keys
    }

    /// Returns the keys to which columns without a reference lead by values such as UUIDs. A column can have several.
    pub fn matches(
        &self,
        model: &Model<'_>,
        has_reference: impl Fn(ColumnId) -> bool,
    ) -> Vec<(ColumnId, ColumnId)> {
        let tables = &model.index.schema.tables;
        let free = Vec::from_iter(
            self.distinct
                .iter()
                .copied()
                .filter(|&id| !has_reference(id)),
        );
        // A reference leads to a better key than its own column is.
        let rank = |(table, column): ColumnId| {
            let table = &tables[table];
            let name = &table.columns[column].name;
            let is_unique = table
                .description
                .keys
                .unique
                .iter()
                .any(|key| key == std::slice::from_ref(name));
            let is_own = purposes::stems(name).len() == 1;
            match table.primary[..] {
                [only] if only == column => 3 + u8::from(is_own),
                _ if table.primary.contains(&column) && name.eq_ignore_ascii_case("id") => 4,
                _ if is_unique && purposes::ends_with(name, &["id", "uuid", "guid", "uid"]) => {
                    1 + u8::from(is_own)
                }
                _ => 0,
            }
        };
        let sample = |id: ColumnId| {
            self.of(id)
                .iter()
                .copied()
                .filter(|value| *value != NULL)
                .take(SAMPLE_LEN as usize)
        };
        let children = Vec::from_iter(free.iter().copied().filter(|&id| rank(id) < 4));
        let mut homes: HashMap<u64, Vec<ColumnId>> = children
            .iter()
            .flat_map(|&id| sample(id))
            .map(|value| (value, Vec::new()))
            .collect();
        for &key in free.iter().filter(|&&id| rank(id) > 0) {
            for value in self.of(key) {
                homes.entry(*value).and_modify(|keys| keys.push(key));
            }
        }
        let mut found = Vec::new();
        for child in children {
            let own = rank(child);
            let mut parents = BTreeSet::new();
            let mut votes = 0_i64;
            for value in sample(child) {
                let keys = homes[&value]
                    .iter()
                    .filter(|&&key| key != child && (parents.contains(&key) || rank(key) > own));
                let best = keys.max_by_key(|key| self.len(key.0)).copied();
                // One parent in five is enough: a log also names deleted rows.
                votes += if best.is_some() { 4 } else { -1 };
                parents.extend(best);
            }
            found.extend(
                parents
                    .into_iter()
                    .filter(|_| votes >= 0)
                    .map(|key| (child, key)),
            );
        }
        found
    }
}

impl Model<'_> {
    /// Adds a guess for each column that has values such as UUIDs in common with a key.
    pub fn guess_by_values(
        &mut self,
        input: &mut Input<'_>,
        is_read: impl Fn(&Table) -> bool,
    ) -> Result<(), PrivacyError> {
        let can_be_distinct = |table: &Table| {
            table
                .primary
                .iter()
                .any(|&key| !table.columns[key].domain.is_number())
                || !table.description.keys.unique.is_empty()
        };
        let tables = Vec::from_iter(self.tables().filter(|table| is_read(table)));
        if !tables.iter().any(|table| can_be_distinct(table)) {
            return Ok(());
        }
        let guessed = BTreeSet::from_iter(self.guesses.iter().map(|guess| guess.child));
        let values = Values::read(input, self, &tables, |_, _| false)?;
        for (child, key) in values.matches(self, |id| {
            guessed.contains(&id) || self.index.declared.contains_key(&id)
        }) {
            self.guesses.push(self.guess(child, key));
            self.open.retain(|open| (open.table, open.column) != child);
        }
        Ok(())
    }

    pub(super) fn guess(&self, child: ColumnId, key: ColumnId) -> Guess {
        let label = |(table, column): ColumnId| self.index.schema.tables[table].label(column);
        Guess {
            reference: DeclaredReference::new(label(child), label(key)),
            child,
            parent: key.0,
            reason: "its values are keys there".to_owned(),
        }
    }
}

fn is_distinct(text: &str) -> bool {
    DISTINCT_LENS.contains(&text.len())
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_\\".contains(&byte))
}
