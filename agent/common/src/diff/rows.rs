//! Counts the rows that differ, without erased persons and without the placeholders of withheld values.

use std::{
    collections::{BTreeSet, HashMap, hash_map::Entry},
    ops::ControlFlow,
};

use connectors::database::StoredDatabase;
use protocol::manifest::{Column, OmissionKind, Stream};
use snapshot::{
    blocks::Blocks,
    diff::{RowDiff, Table, diff_rows},
    open::OpenSnapshot,
};
use tables::{
    database::{Database, Scan},
    rows::{MalformedRow, RowCodec},
    schema::Schema,
};

use crate::{Error, Session, text::Printable};

/// Maximum number of rows of each version whose hashes are in memory. Larger tables are read several times.
const HASHES_MAX: u64 = 1 << 21;
/// Minimum length of a text that passes for a random placeholder.
const RANDOM_LEN_MIN: usize = 16;
/// Minimum length of a random placeholder that fills its column.
const FILLING_LEN_MIN: usize = 6;
/// Length of a random placeholder, with the prefix that a CHECK asks for.
const RANDOM_LEN: usize = 32;
/// Number of values at the top of an integer type that pass for numbered placeholders.
const COUNTED_MAX: i64 = 1 << 20;

pub(super) struct RowCounter<'a> {
    session: &'a Session,
    blocks: &'a dyn Blocks,
    snapshots: &'a [OpenSnapshot; 2],
    /// Open databases, by side and source.
    databases: HashMap<(usize, u32), StoredDatabase<'a>>,
    schemas: HashMap<(usize, u32), Option<Schema>>,
    /// True if it does not name the columns that it leaves out.
    pub(super) is_quiet: bool,
}

/// Columns with placeholders. Those for tokens are new in each export, so that an old delivery opens no copy of a later one.
#[derive(Default)]
struct Withheld {
    in_all_rows: BTreeSet<String>,
    in_some_rows: BTreeSet<String>,
}

impl<'a> RowCounter<'a> {
    pub(super) fn new(
        session: &'a Session,
        blocks: &'a dyn Blocks,
        snapshots: &'a [OpenSnapshot; 2],
    ) -> Self {
        Self {
            session,
            blocks,
            snapshots,
            databases: HashMap::new(),
            schemas: HashMap::new(),
            is_quiet: false,
        }
    }

    pub(super) fn count(&mut self, streams: [&Stream; 2]) -> Result<RowDiff, Error> {
        let snapshots = self.snapshots;
        let tables = [0, 1].map(|side| Table {
            snapshot: &snapshots[side],
            stream: streams[side],
        });
        let mut withheld = Withheld::default();
        for (side, stream) in streams.into_iter().enumerate() {
            self.find_withheld(side, stream, &mut withheld)?;
        }
        let names: Vec<_> = withheld
            .in_all_rows
            .union(&withheld.in_some_rows)
            .map(String::as_str)
            .collect();
        if !names.is_empty() && !self.is_quiet {
            let columns = format!("{} ({})", streams[0].meta.name, names.join(", "));
            self.session.note(format!(
                "placeholders are not compared in {}",
                Printable(&columns)
            ));
        }
        let is_whole = |table: &Table<'_>| table.snapshot.erased_rows(table.stream) == 0;
        if names.is_empty() && tables.iter().all(is_whole) {
            return Ok(diff_rows(self.blocks, tables, &self.session.progress)?);
        }
        let rows = streams.iter().filter_map(|stream| stream.meta.rows).max();
        let passes = rows.unwrap_or_default() / HASHES_MAX + 1;
        let mut diff = RowDiff::default();
        for pass in 0..passes {
            let mut balances: HashMap<u64, i64> = HashMap::new();
            for (side, step) in [(0, -1), (1, 1)] {
                self.hash_rows(side, streams[side], &withheld, |hash| {
                    if hash % passes == pass {
                        *balances.entry(hash).or_default() += step;
                    }
                })?;
            }
            for balance in balances.into_values() {
                diff.added += balance.max(0).unsigned_abs();
                diff.removed += balance.min(0).unsigned_abs();
            }
        }
        Ok(diff)
    }

    fn database(&mut self, side: usize, source: u32) -> Result<&mut StoredDatabase<'a>, Error> {
        Ok(match self.databases.entry((side, source)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(StoredDatabase::open(
                self.blocks,
                &self.snapshots[side],
                source as usize,
                &self.session.progress,
            )?),
        })
    }

    /// Returns the name that records of omissions have for a table. All its partitions have the same.
    pub(super) fn recorded_name(&mut self, side: usize, stream: &Stream) -> Result<String, Error> {
        let meta = &stream.meta;
        let schema = match self.schemas.remove(&(side, meta.source)) {
            Some(known) => known,
            None => Schema::read(self.database(side, meta.source)?.description()).ok(),
        };
        let schema = self.schemas.entry((side, meta.source)).or_insert(schema);
        let table = schema
            .iter()
            .flat_map(|schema| &schema.tables)
            .find(|table| table.description.name == meta.name);
        Ok(table
            .map_or(meta.name.as_str(), tables::schema::Table::name)
            .to_owned())
    }

    fn find_withheld(
        &mut self,
        side: usize,
        stream: &Stream,
        found: &mut Withheld,
    ) -> Result<(), Error> {
        let source = &self.snapshots[side].manifest.sources[stream.meta.source as usize];
        if source.omissions.is_empty() {
            return Ok(());
        }

        let name = self.recorded_name(side, stream)?;
        let prefix = format!("{name}.");
        for omission in &source.omissions {
            let items = omission.items.iter();
            match omission.kind.general() {
                OmissionKind::Secrets => {
                    let columns = items.filter_map(|label| label.strip_prefix(&prefix));
                    found.in_some_rows.extend(columns.map(str::to_owned));
                }
                _ if omission.name != name => {}
                OmissionKind::Columns => found.in_all_rows.extend(items.cloned()),
                OmissionKind::ColumnsOfOthers => found.in_some_rows.extend(items.cloned()),
                _ => {}
            }
        }
        Ok(())
    }

    fn hash_rows(
        &mut self,
        side: usize,
        stream: &Stream,
        withheld: &Withheld,
        mut visit: impl FnMut(u64),
    ) -> Result<(), Error> {
        let meta = &stream.meta;
        let malformed =
            || Error::unverified(format!("a row of {} is malformed", Printable(&meta.name)));
        let database = self.database(side, meta.source)?;
        let description = database.description();
        let index = description
            .tables
            .iter()
            .position(|table| table.name == meta.name)
            .ok_or_else(malformed)?;
        let table = &description.tables[index];
        let codec = RowCodec::new(description.syntax, table);
        let columns: Vec<_> = table.row_columns().cloned().collect();
        let mut outcome = Ok(());
        database.read_rows(Scan::all(index), &mut |line| {
            outcome = withheld.hash(&codec, &columns, line).map(&mut visit);
            if outcome.is_ok() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        self.session.stop_if_interrupted()?;
        outcome.map_err(|_| malformed())
    }
}

impl Withheld {
    /// Returns the hash of a row, in which all placeholders are equal.
    fn hash(&self, codec: &RowCodec, columns: &[Column], line: &[u8]) -> Result<u64, MalformedRow> {
        let mut fields = Vec::with_capacity(columns.len());
        codec.split(line, &mut fields)?;
        let mut hasher = blake3::Hasher::new();
        for (column, range) in columns.iter().zip(fields) {
            let name = &column.name;
            let field = &line[range];
            let is_placeholder = self.in_all_rows.contains(name)
                || (self.in_some_rows.contains(name)
                    && codec
                        .decode(field)?
                        .is_some_and(|value| looks_made_up(&value.text, &column.native_type)));
            if is_placeholder {
                hasher.update(&usize::MAX.to_le_bytes());
            } else {
                hasher.update(&field.len().to_le_bytes()).update(field);
            }
        }
        let mut start = [0; 8];
        hasher.finalize_xof().fill(&mut start);
        Ok(u64::from_le_bytes(start))
    }
}

/// Returns true if a text has the form of a random or numbered placeholder. `agent/web/changes/withheld.js` has the same rule.
fn looks_made_up(text: &str, native_type: &str) -> bool {
    let is_digit = |letter: char| matches!(letter, '0'..='9' | 'a'..='f' | '-');
    if let Some(digits) = text.strip_prefix('~') {
        return digits.chars().all(is_digit);
    }
    if let Some(digits) = text.strip_prefix("\\x") {
        return (1..=RANDOM_LEN).contains(&digits.trim_end_matches('0').len());
    }
    if let Ok(number) = text.parse::<i64>() {
        return [i64::from(i32::MAX), i64::from(u32::MAX), i64::MAX]
            .iter()
            .any(|&max| (max - COUNTED_MAX..=max).contains(&number));
    }
    let (prefix, digits) = text.split_at(text.trim_end_matches(is_digit).len());
    let fills = native_type.contains(&format!("({})", text.len()));
    let len_min = if fills {
        FILLING_LEN_MIN
    } else {
        RANDOM_LEN_MIN
    };
    let is_random = (prefix.is_empty() || fills || text.len() == RANDOM_LEN)
        && digits.len() >= len_min
        && digits.bytes().any(|byte| byte.is_ascii_lowercase());
    is_random || text.starts_with("withheld-")
}
