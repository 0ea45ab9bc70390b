//! Finds the rows that would break a key of the target, for a dry run and for the report of a failure.
//!
//! The engine has the last word, so the search leaves out what depends on a collation.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    mem,
};

use snapshot::source::SourceError;
use tables::{
    database::Database,
    values::{LossKind, Value},
};

use super::{
    Load,
    examine::{Finding, Findings},
    pairing::{ColumnPair, TablePair},
};
use crate::{conversion::scan::Tally, load::fit::is_opaque};

/// Number of hashes that are in memory at once: 32 MiB. A larger table is read once for each slice.
const SLICE_LEN: u64 = 4 << 20;

/// Columns of a key, all of which get their values from the source.
struct Key<'a> {
    pair: &'a TablePair,
    columns: Vec<&'a ColumnPair>,
}

/// Part of the hashes of keys.
struct Slice<'a> {
    load: &'a Load,
    hasher: RandomState,
    number: u64,
    count: u64,
    /// Takes texts for equal if a collation could.
    folds: bool,
}

impl Load {
    /// Adds the rows with a repeated key or without a parent to the refusals.
    pub fn examine_keys(&mut self, database: &mut dyn Database) -> Result<(), SourceError> {
        let mut tables = HashMap::new();
        for pair in &self.pairs {
            let (rows, _) = self.count_values(database, pair.source, &[])?;
            tables.insert(&pair.target.name, (pair, rows.count));
        }
        let mut findings = Findings::new();
        for &(pair, size) in tables.values().filter(|(_, size)| *size > 0) {
            let found = findings.entry(pair.source).or_default();
            let unique = [&pair.target.primary]
                .into_iter()
                .chain(&pair.target.unique);
            for key in unique.filter_map(|columns| Key::new(pair, columns)) {
                let rows = self.duplicates(database, &key, size)?;
                found.push(self.refusal(&key, LossKind::DuplicateKey, rows));
            }
            for foreign in &pair.target.foreign {
                let Some(&(parent, size)) = tables.get(&foreign.parent) else {
                    continue;
                };
                let references: Option<Vec<_>> = foreign
                    .references
                    .iter()
                    .map(|name| parent.target.position(name))
                    .collect();
                let referenced = references.and_then(|columns| Key::new(parent, &columns));
                if let Some((key, referenced)) = Key::new(pair, &foreign.columns).zip(referenced) {
                    let rows = self.orphans(database, &key, &referenced, size)?;
                    found.push(self.refusal(&key, LossKind::MissingParent, rows));
                }
            }
        }
        self.record(database, findings)
    }

    fn duplicates(
        &self,
        database: &mut dyn Database,
        key: &Key<'_>,
        size: u64,
    ) -> Result<Tally, SourceError> {
        let mut rows = Tally::default();
        for slice in self.slices(size, false) {
            let (mut hashes, _) = slice.sorted(database, key)?;
            let all = hashes.len();
            hashes.dedup();
            if hashes.len() < all {
                let mut is_seen = vec![false; hashes.len()];
                slice.scan(database, key, |hash, row| {
                    if hashes
                        .binary_search(&hash)
                        .is_ok_and(|at| mem::replace(&mut is_seen[at], true))
                    {
                        rows.count(row);
                    }
                })?;
            }
        }
        Ok(rows)
    }

    fn orphans(
        &self,
        database: &mut dyn Database,
        key: &Key<'_>,
        referenced: &Key<'_>,
        size: u64,
    ) -> Result<Tally, SourceError> {
        let mut rows = Tally::default();
        for slice in self.slices(size, true) {
            let (hashes, is_parent_ascii) = slice.sorted(database, referenced)?;
            let is_ascii = slice.scan(database, key, |hash, row| {
                if hashes.binary_search(&hash).is_err() {
                    rows.count(row);
                }
            })?;
            if !(is_ascii && is_parent_ascii) {
                return Ok(Tally::default());
            }
        }
        Ok(rows)
    }

    fn slices(&self, size: u64, folds: bool) -> impl Iterator<Item = Slice<'_>> {
        let hasher = RandomState::new();
        let count = size / SLICE_LEN + 1;
        (0..count).map(move |number| Slice {
            load: self,
            hasher: hasher.clone(),
            number,
            count,
            folds,
        })
    }

    fn refusal(&self, key: &Key<'_>, kind: LossKind, rows: Tally) -> Finding {
        let table = &self.schema.tables[key.pair.source];
        let column = match key.columns[..] {
            [only] => table.columns[only.source].name.clone(),
            _ => table.list(&Vec::from_iter(
                key.columns.iter().map(|column| column.source),
            )),
        };
        Finding {
            column,
            kind,
            rows,
            can_be_allowed: false,
        }
    }
}

impl<'a> Key<'a> {
    fn new(pair: &'a TablePair, targets: &[usize]) -> Option<Self> {
        let known = |target: &usize| {
            pair.source_of(*target)
                .filter(|column| !is_opaque(pair.accepts(column)))
        };
        let columns: Vec<_> = targets.iter().map(known).collect::<Option<_>>()?;
        (!columns.is_empty()).then_some(Self { pair, columns })
    }
}

impl Slice<'_> {
    /// Passes each hash of a key without NULL to `visit`, with the position of its row. Returns true if all texts are ASCII.
    fn scan(
        &self,
        database: &mut dyn Database,
        key: &Key<'_>,
        mut visit: impl FnMut(u64, u64),
    ) -> Result<bool, SourceError> {
        let mut bytes = Vec::new();
        let mut digits = Vec::new();
        let mut has_null = false;
        let mut is_ascii = true;
        self.load
            .scan_fitted(database, key.pair, &key.columns, |row, at, fitted| {
                match fitted.value {
                    Value::Null => has_null = true,
                    Value::Text(text) if self.folds => {
                        is_ascii &= text.is_ascii();
                        bytes.extend(
                            text.trim_end_matches(' ')
                                .bytes()
                                .map(|byte| byte.to_ascii_lowercase()),
                        );
                    }
                    value @ Value::Float(_) => {
                        Value::Decimal(value.text(&mut digits)).write_canonical(&mut bytes)
                    }
                    value => value.write_canonical(&mut bytes),
                }
                // UTF-8 never has these bytes. In a column without a type, a number differs from its text.
                bytes.push(0xff - u8::from(!self.folds && matches!(fitted.value, Value::Text(_))));
                if at + 1 == key.columns.len() {
                    let hash = self.hasher.hash_one(&bytes);
                    if !mem::take(&mut has_null) && hash % self.count == self.number {
                        visit(hash, row);
                    }
                    bytes.clear();
                }
            })?;
        Ok(is_ascii)
    }

    fn sorted(
        &self,
        database: &mut dyn Database,
        key: &Key<'_>,
    ) -> Result<(Vec<u64>, bool), SourceError> {
        let mut hashes = Vec::new();
        let is_ascii = self.scan(database, key, |hash, _| hashes.push(hash))?;
        hashes.sort_unstable();
        Ok((hashes, is_ascii))
    }
}
