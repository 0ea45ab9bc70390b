//! Finds the rows that differ between two databases, regardless of their order, and names them by their primary keys.

use std::{
    cmp::Ordering,
    collections::{BTreeSet, HashMap},
    ffi::OsStr,
    ops::{ControlFlow, Range},
    sync::atomic,
};

use connectors::{SourceOptions, database::StoredDatabase};
use tables::{
    database::{Database, Scan},
    rows::RowCodec,
};

use super::{
    DrillError,
    live::{Change, Limits, StreamDrift},
    manifest::Expected,
};

/// Maximum number of rows of each side whose hashes are in memory. Larger tables are read several times.
const HASHES_MAX: u64 = 1 << 22;
/// Maximum number of characters in the name of a row.
const NAME_LEN_MAX: usize = 100;

/// Hashes of the key and of the whole row. In a table without a primary key, the row is its own key.
type RowHash = (u64, u64);

/// Compares all tables of a source with a live database. Reads the rows from the snapshot, because a restore can move them to
/// other partitions.
pub(super) fn compare(
    expected: Expected<'_>,
    source: usize,
    live: &OsStr,
    limits: Limits<'_>,
) -> Result<Vec<StreamDrift>, DrillError> {
    let stored = StoredDatabase::open(expected.blocks, expected.snapshot, source, limits.progress)?;
    let options = SourceOptions::as_recorded(stored.description().source.dialect.as_ref());
    let mut live = connectors::open_database_with(live, &options)?;
    let tables = stored.description().tables.iter();
    live.adopt_names(&Vec::from_iter(tables.map(|table| table.name.clone())))?;
    let mut databases: [Box<dyn Database>; 2] = [Box::new(stored), live];
    let tables = databases
        .iter()
        .flat_map(|database| &database.description().tables);
    let mut names: BTreeSet<String> = tables.map(|table| table.name.clone()).collect();
    let is_plain = !databases[0].description().syntax.features().has_sql;
    if is_plain {
        // The only table has the name of its file.
        names = names.pop_last().into_iter().collect();
    }
    let mut found = Vec::new();
    for name in names {
        let sides = databases.each_mut().map(|database| {
            let mut tables = database.description().tables.iter();
            let index = tables.position(|table| is_plain || table.name == name);
            Table::new(database.as_mut(), index, limits)
        });
        found.push(compare_table(name, sides, limits)?);
    }
    Ok(found)
}

fn compare_table(
    stream: String,
    mut sides: [Table<'_>; 2],
    limits: Limits<'_>,
) -> Result<StreamDrift, DrillError> {
    let mut drift = StreamDrift {
        stream,
        ..StreamDrift::default()
    };
    let mut to_name = HashMap::new();
    // The first pass also counts the rows. It is repeated if they need more than one.
    let (mut pass, mut passes) = (0, 1);
    while pass < passes {
        let (old, old_rows) = sides[0].hashes(pass, passes)?;
        let (new, new_rows) = sides[1].hashes(pass, passes)?;
        let needed = 2 * old_rows.max(new_rows) / HASHES_MAX + 1;
        if needed > passes {
            passes = needed;
            continue;
        }
        differences(&old, &new, |change, key| {
            if drift.count(change, limits) && to_name.len() < limits.names_max {
                to_name.insert(key, change);
            }
        });
        pass += 1;
    }
    for side in &mut sides {
        if !to_name.is_empty() {
            side.read(|key, row| {
                let change = to_name.remove(&key.hash(row).0);
                drift
                    .named
                    .extend(change.map(|change| (change, key.name(row))));
            })?;
        }
    }
    Ok(drift)
}

/// Side of a comparison. If the database lacks the table, it has no rows.
struct Table<'a> {
    database: &'a mut dyn Database,
    table: Option<(usize, Key)>,
    limits: Limits<'a>,
}

/// Finds the primary key in the rows of a table.
struct Key {
    codec: RowCodec,
    /// Name of each column, and true if it belongs to the primary key.
    columns: Vec<(String, bool)>,
    has_primary: bool,
    fields: Vec<Range<usize>>,
}

impl<'a> Table<'a> {
    fn new(database: &'a mut dyn Database, index: Option<usize>, limits: Limits<'a>) -> Self {
        let description = database.description();
        let table = index.map(|index| {
            let table = &description.tables[index];
            let names = table.row_columns().map(|column| &column.name);
            let columns = names.map(|name| (name.clone(), table.keys.primary.contains(name)));
            let columns: Vec<_> = columns.collect();
            let key = Key {
                codec: RowCodec::new(description.syntax, table),
                has_primary: columns.iter().any(|(_, is_key)| *is_key),
                columns,
                fields: Vec::new(),
            };
            (index, key)
        });
        Self {
            database,
            table,
            limits,
        }
    }

    /// Returns the sorted hashes of the rows of one pass, and the number of all rows.
    fn hashes(&mut self, pass: u64, passes: u64) -> Result<(Vec<RowHash>, u64), DrillError> {
        let (mut hashes, mut rows) = (Vec::new(), 0);
        self.read(|key, row| {
            rows += 1;
            let hash = key.hash(row);
            if hash.0 % passes == pass && (passes > 1 || rows <= HASHES_MAX) {
                hashes.push(hash);
            }
        })?;
        hashes.sort_unstable();
        Ok((hashes, rows))
    }

    fn read(&mut self, mut visit: impl FnMut(&mut Key, &[u8])) -> Result<(), DrillError> {
        let Some((index, key)) = &mut self.table else {
            return Ok(());
        };
        let is_stopped = || self.limits.progress.stop.load(atomic::Ordering::Relaxed);
        self.database.read_rows(Scan::all(*index), &mut |row| {
            visit(key, row);
            match is_stopped() {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        })?;
        match is_stopped() {
            true => Err(DrillError::Interrupted),
            false => Ok(()),
        }
    }
}

impl Key {
    fn hash(&mut self, row: &[u8]) -> RowHash {
        let short = |hash: blake3::Hash| u64::from_le_bytes(hash.as_bytes().as_chunks().0[0]);
        let whole = short(blake3::hash(row));
        if !self.has_primary || self.codec.split(row, &mut self.fields).is_err() {
            return (whole, whole);
        }
        let mut key = blake3::Hasher::new();
        for (field, _) in self
            .fields
            .iter()
            .zip(&self.columns)
            .filter(|(_, column)| column.1)
        {
            key.update(&row[field.clone()]).update(b"\n");
        }
        (short(key.finalize()), whole)
    }

    /// Returns the primary key, such as `id=7`, or else all values.
    fn name(&mut self, row: &[u8]) -> String {
        if self.codec.split(row, &mut self.fields).is_err() {
            return "a malformed row".to_owned();
        }
        let fields = self.fields.iter().zip(&self.columns);
        let fields = fields.filter(|(_, (_, is_key))| *is_key || !self.has_primary);
        let values = fields.map(|(field, (name, _))| {
            let value = self.codec.decode(&row[field.clone()]).ok().flatten();
            format!("{name}={}", value.map_or("NULL".into(), |value| value.text))
        });
        let name = values.collect::<Vec<_>>().join(", ");
        name.chars().take(NAME_LEN_MAX).collect()
    }
}

/// Calls `visit` with the key of each row that differs between two sorted lists.
fn differences(mut old: &[RowHash], mut new: &[RowHash], mut visit: impl FnMut(Change, u64)) {
    loop {
        let order = match (old.first(), new.first()) {
            (None, None) => return,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(old), Some(new)) => old.0.cmp(&new.0),
        };
        match order {
            Ordering::Less => visit(Change::OnlySnapshot, old[0].0),
            Ordering::Greater => visit(Change::OnlyLive, new[0].0),
            Ordering::Equal if old[0] != new[0] => visit(Change::Changed, old[0].0),
            Ordering::Equal => {}
        }
        old = &old[usize::from(order.is_le())..];
        new = &new[usize::from(order.is_ge())..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_changed_rows_from_added_and_removed_ones() {
        let old = [(1, 1), (2, 2), (3, 3), (3, 3)];
        let new = [(1, 9), (3, 3), (4, 4)];
        let mut found = Vec::new();
        differences(&old, &new, |change, key| found.push((change, key)));
        let expected = [
            (Change::Changed, 1),
            (Change::OnlySnapshot, 2),
            (Change::OnlySnapshot, 3),
            (Change::OnlyLive, 4),
        ];
        assert_eq!(found, expected);
    }
}
