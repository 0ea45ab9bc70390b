//! Finds the rows that would break a unique or foreign key in the target.
//!
//! Keys are compared by hashes of 64 bits. A table with more of them than fit into memory is read once for each slice.

use std::{
    hash::{BuildHasher, RandomState},
    mem::discriminant,
};

use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Column, ForeignKey, Key, LeftOut, Table},
    values::{LossKind, TypeKind, Value},
};

use super::scan::{self, Findings, Scanner, Tally};

/// Number of hashes in a slice: 32 MiB.
const SLICE_LEN: u64 = 4 << 20;

/// Removes the keys that rows break, and records these rows. `sizes` has the number of rows of each table.
pub(super) fn remove_broken(
    scanner: &mut Scanner<'_>,
    schema: &mut Blueprint,
    sizes: &[u64],
    findings: &mut Findings,
) -> Result<(), SourceError> {
    // A strict engine has enforced its keys, and its values stay apart unless they are replaced.
    let is_strict = scanner.description.syntax.features().is_strict;
    for index in 0..schema.tables.len() {
        let table = &schema.tables[index];
        let mut broken: Vec<Key> = Vec::new();
        for key in table.keys().filter(|key| is_stored(table, &key.columns)) {
            let can_merge = |column: &usize| {
                findings.has(index, *column)
                    || table.columns[*column].cast.is_some()
                    || !(is_strict || has_one_spelling(&table.columns[*column].kind))
            };
            if let Some(&column) = key.columns.iter().find(|column| can_merge(column)) {
                let rows = duplicates(scanner, table, &key.columns, sizes[index])?;
                if findings.add(index, column, LossKind::DuplicateKey, rows) {
                    broken.push(key.clone());
                }
            }
        }
        let mut kept = Vec::new();
        for key in &table.foreign {
            let parent = &schema.tables[key.table];
            let rows = match (!is_strict
                || schema.has_unchecked_references
                || can_break(table, parent, key))
                && is_comparable(table, parent, key)
            {
                true => orphans(scanner, table, parent, key, sizes[key.table])?,
                false => Tally::default(),
            };
            match findings.add(index, key.columns[0], LossKind::MissingParent, rows) {
                true => schema
                    .left_out
                    .push(table.foreign_left_out(key, "rows break it")),
                false => kept.push(key.clone()),
            }
        }
        let table = &mut schema.tables[index];
        table.foreign = kept;
        for key in broken {
            table.primary.take_if(|other| other.columns == key.columns);
            table.unique.retain(|other| other.columns != key.columns);
            let name = key.name.unwrap_or_else(|| table.list(&key.columns));
            let object = LeftOut::new("key", name, "rows break it", &key.sql);
            schema.left_out.push(object.of(&table.source_name));
        }
    }
    Ok(())
}

/// Returns true if a cast can make two keys equal, or a reference differ from its key.
pub(super) fn have_casts(schema: &Blueprint) -> bool {
    schema.tables.iter().any(|table| {
        (0..table.columns.len()).any(|at| table.columns[at].cast.is_some() && table.is_in_key(at))
    })
}

/// Returns true if rows can break a foreign key in the target, which would not refuse them.
pub(super) fn have_doubtful_references(scanner: &Scanner<'_>, schema: &Blueprint) -> bool {
    let is_doubtful = |table: &Table| {
        (table.foreign.iter()).any(|key| can_break(table, &schema.tables[key.table], key))
    };
    match scanner.description.syntax.features().is_strict && !schema.has_unchecked_references {
        true => schema.tables.iter().any(is_doubtful),
        false => {
            !scanner.writer.checks_references()
                && schema.tables.iter().any(|table| !table.foreign.is_empty())
        }
    }
}

/// Returns true unless the values that are equal for a strict source are stored alike.
fn can_break(child: &Table, parent: &Table, key: &ForeignKey) -> bool {
    let is_exact = |kind: &TypeKind| {
        matches!(
            kind,
            TypeKind::Integer { .. } | TypeKind::Decimal { is_long: false, .. }
        )
    };
    let is_alike = |own: &Column, other: &Column| match (&own.kind, &other.kind) {
        _ if own.cast.is_some() || other.cast.is_some() => false,
        (TypeKind::Text { .. }, TypeKind::Text { .. }) => {
            !other.ignores_case && (other.ignores_padding || !own.ignores_padding)
        }
        (own, other) if own.is_number() => is_exact(own) && is_exact(other),
        (TypeKind::Other | TypeKind::Json | TypeKind::Array(_), _) => false,
        (own, other) => discriminant(own) == discriminant(other),
    };
    let mut pairs = key.columns.iter().zip(&key.references);
    !pairs.all(|(own, other)| is_alike(&child.columns[*own], &parent.columns[*other]))
}

/// Returns true if there are columns, and none is generated.
pub(super) fn is_stored(table: &Table, columns: &[usize]) -> bool {
    !columns.is_empty() && columns.iter().all(|column| *column < table.stored().len())
}

/// Returns true if different stored values cannot become the same value of this type.
fn has_one_spelling(kind: &TypeKind) -> bool {
    matches!(
        kind,
        TypeKind::Integer { .. } | TypeKind::Text { .. } | TypeKind::Binary | TypeKind::Date
    )
}

fn is_comparable(child: &Table, parent: &Table, key: &ForeignKey) -> bool {
    is_stored(child, &key.columns) && is_stored(parent, &key.references)
}

/// Way in which the target compares the values of a column of a key.
#[derive(Clone, Copy, Debug)]
struct Equality {
    ignores_case: bool,
    ignores_padding: bool,
    /// Numbers are stored as text, so that `1.0` and `1` differ.
    is_spelled: bool,
}

impl Equality {
    fn of(scanner: &Scanner<'_>, table: &Table, columns: &[usize]) -> Vec<Self> {
        let (has_collations, has_long_decimals) = (
            scanner.writer.has_collations(),
            scanner.writer.has_long_decimals(),
        );
        let of = |column: &Column| Self {
            ignores_case: has_collations && column.ignores_case,
            ignores_padding: has_collations && column.ignores_padding,
            is_spelled: !has_long_decimals
                && matches!(column.kind, TypeKind::Decimal { is_long: true, .. }),
        };
        columns.iter().map(|at| of(&table.columns[*at])).collect()
    }

    /// Appends the same bytes for all values that are equal.
    fn write(self, value: Value<'_>, digits: &mut Vec<u8>, out: &mut Vec<u8>) {
        let start = out.len();
        match value {
            _ if self.is_spelled => value.write_text(out),
            Value::Text(text) if self.ignores_padding => {
                out.extend(text.trim_end_matches(' ').bytes())
            }
            Value::Float(_) => Value::Decimal(value.text(digits)).write_canonical(out),
            _ => value.write_canonical(out),
        }
        if self.ignores_case {
            out[start..].make_ascii_lowercase();
        }
    }
}

/// Part of the hashes of keys.
struct Slice {
    equalities: Vec<Equality>,
    hasher: RandomState,
    number: u64,
    count: u64,
}

impl Slice {
    fn all(rows: u64, equalities: Vec<Equality>) -> impl Iterator<Item = Self> {
        let (hasher, count) = (RandomState::new(), rows / SLICE_LEN + 1);
        (0..count).map(move |number| Self {
            equalities: equalities.clone(),
            hasher: hasher.clone(),
            number,
            count,
        })
    }

    /// Passes each hash of the slice to `visit`, with the position of its row. Leaves out keys with NULL.
    fn scan(
        &self,
        scanner: &mut Scanner<'_>,
        table: &Table,
        columns: &[usize],
        mut visit: impl FnMut(u64, u64),
    ) -> Result<(), SourceError> {
        let (writer, mut buffer, mut key) = (scanner.writer, String::new(), Vec::new());
        let (columns, mut digits) = (scan::typed(table, columns.iter().copied()), Vec::new());
        scanner.scan(table, &columns, |reader, line, row| {
            let mut has_null = false;
            key.clear();
            reader.read(line, |column, value| {
                let replaced = writer.replace(value, &mut buffer);
                let value = replaced.map_or(value, |(_, other)| other);
                has_null |= value == Value::Null;
                self.equalities[column].write(value, &mut digits, &mut key);
                // UTF-8 never has this byte.
                key.push(0xff);
            })?;
            let hash = self.hasher.hash_one(&key);
            if !has_null && hash % self.count == self.number {
                visit(hash, row);
            }
            Ok(())
        })
    }

    fn sorted(
        &self,
        scanner: &mut Scanner<'_>,
        table: &Table,
        columns: &[usize],
    ) -> Result<Vec<u64>, SourceError> {
        let mut hashes = Vec::new();
        self.scan(scanner, table, columns, |hash, _| hashes.push(hash))?;
        hashes.sort_unstable();
        Ok(hashes)
    }
}

/// Returns the rows whose key an earlier row has too.
fn duplicates(
    scanner: &mut Scanner<'_>,
    table: &Table,
    columns: &[usize],
    size: u64,
) -> Result<Tally, SourceError> {
    let mut rows = Tally::default();
    for slice in Slice::all(size, Equality::of(scanner, table, columns)) {
        let mut hashes = slice.sorted(scanner, table, columns)?;
        let all = hashes.len();
        hashes.dedup();
        if hashes.len() == all {
            continue;
        }
        let mut is_seen = vec![false; hashes.len()];
        slice.scan(scanner, table, columns, |hash, row| {
            if (hashes.binary_search(&hash))
                .is_ok_and(|at| std::mem::replace(&mut is_seen[at], true))
            {
                rows.count(row);
            }
        })?;
    }
    Ok(rows)
}

/// Returns the rows that refer to none of the `size` rows of `parent`.
fn orphans(
    scanner: &mut Scanner<'_>,
    child: &Table,
    parent: &Table,
    key: &ForeignKey,
    size: u64,
) -> Result<Tally, SourceError> {
    let mut rows = Tally::default();
    for slice in Slice::all(size, Equality::of(scanner, parent, &key.references)) {
        let hashes = slice.sorted(scanner, parent, &key.references)?;
        slice.scan(scanner, child, &key.columns, |hash, row| {
            if hashes.binary_search(&hash).is_err() {
                rows.count(row);
            }
        })?;
    }
    Ok(rows)
}
