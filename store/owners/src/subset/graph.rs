//! Builds the graph of the references between all rows, with one pass over each table.
//!
//! Each key becomes a keyed hash with the number of its row. Sorting brings the children of a key behind their parent.

use std::ops::Range;

use snapshot::progress::Progress;
use tables::schema::Schema;
use zeroize::Zeroizing;

use super::{
    columns::is_unique,
    edges::{ABSENT, Edges, Neighbour},
    keys::{KeyReader, KeyUse},
};
use crate::{
    PrivacyError, Problem,
    input::{Input, Row, stop_if_asked},
    map::{Key, Reference, ResolvedMap, Role},
    sort::{Sorter, keyed_hash, random_key},
};

/// Flag in the records of children, which sorts them after their parents.
const CHILD: u64 = 1 << 63;
/// Maximum number of rows with the same key. Only a declared reference can lead to several. One that starts at a unique key has
/// no limit, because it makes one edge for each of them.
const PARENTS_MAX: usize = 1024;

/// References between rows. The rows of all tables have consecutive numbers.
#[derive(Debug)]
pub struct Graph {
    /// Numbers of the rows of each table.
    pub rows: Vec<Range<u64>>,
    pub to_parents: Edges,
    pub to_children: Edges,
}

impl Graph {
    /// Reads the keys of all tables. Also passes each row to `visit`, with its number and the columns that `extra` has for its table.
    pub fn read(
        input: &mut Input<'_>,
        schema: &Schema,
        map: &ResolvedMap,
        extra: &[impl IntoIterator<Item = usize> + Clone],
        mut visit: impl FnMut(u64, Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<Self, PrivacyError> {
        let references = &map.references[..];
        let mut reader = KeyReader::new(schema, references);
        reader.read_periods(input, &map.roles)?;
        let mut keys = Keys {
            schema,
            references,
            secret: random_key()?,
            records: Sorter::default(),
            buffer: Vec::new(),
        };
        let (mut rows, mut end) = (Vec::new(), 0);
        for table in &schema.tables {
            let start = end;
            if map.roles[table.index] != Role::Excluded {
                let mut uses = reader.uses_of(table);
                uses.columns.extend(extra[table.index].clone());
                end += input.rows(table, &uses.columns, |row| {
                    reader.read(&uses, row, |key| keys.add(start + row.number, key))?;
                    visit(start + row.number, row)
                })?;
            }
            rows.push(start..end);
        }
        let [to_parents, to_children] = keys.join(&input.progress)?;
        Ok(Self {
            rows,
            to_parents,
            to_children,
        })
    }

    pub(super) fn without_edges(rows: Vec<Range<u64>>) -> Self {
        Self {
            rows,
            to_parents: Edges::default(),
            to_children: Edges::default(),
        }
    }

    /// Returns the table of a row, and the position of the row in it.
    pub fn locate(&self, row: u64) -> (usize, u64) {
        let table = self.rows.partition_point(|rows| rows.end <= row);
        (table, row - self.rows[table].start)
    }
}

/// Hashed keys of parents and children.
struct Keys<'a> {
    schema: &'a Schema,
    references: &'a [Reference],
    secret: Zeroizing<[u8; 32]>,
    records: Sorter<3>,
    buffer: Vec<u8>,
}

impl Keys<'_> {
    fn add(&mut self, row: u64, key: KeyUse<'_>) -> Result<(), PrivacyError> {
        self.buffer.clear();
        self.buffer.extend(key.target.to_le_bytes());
        self.buffer.extend_from_slice(key.bytes);
        let [high, low] = keyed_hash(&self.secret, &self.buffer);
        let (flag, reference) = (u64::from(key.is_child) * CHILD, key.reference);
        Ok((self.records).push([high, low, flag | Neighbour { row, reference }.pack()])?)
    }

    /// Returns the edges to parents, and those to children.
    fn join(self, progress: &Progress) -> Result<[Edges; 2], PrivacyError> {
        let (mut up, mut down) = (Sorter::default(), Sorter::default());
        let (mut current, mut parents) = ([0; 2], Vec::new());
        self.records.drain(|[high, low, word]| {
            if std::mem::replace(&mut current, [high, low]) != current {
                parents.clear();
            }
            let end = Neighbour::unpack(word);
            if word & CHILD == 0 {
                parents.push(end.row);
                return Ok(());
            }
            let reference = &self.references[end.reference];
            let Key { table, columns } = &reference.child;
            if parents.len() > PARENTS_MAX && !is_unique(&self.schema.tables[*table], columns) {
                let problem = Problem::new(
                    format!("more than {PARENTS_MAX} rows have the same key"),
                    "let the reference lead to a unique key",
                );
                return Err(problem.at(reference.label(self.schema)).into());
            }
            if parents.len() > 1 && reference.is_constraint {
                let problem = Problem::new("cannot tell the keys of two parents apart, such as 7 and '7'", "give all keys of the parent table the same type, or exclude the table that refers to it");
                return Err(problem.at(reference.label(self.schema)).into());
            }
            if parents.is_empty() {
                up.push([end.row, Neighbour { row: ABSENT, ..end }.pack()])?;
            }
            for &row in &parents {
                up.push([end.row, Neighbour { row, ..end }.pack()])?;
                down.push([row, end.pack()])?;
            }
            stop_if_asked(progress)
        })?;
        Ok([Edges::new(up, progress)?, Edges::new(down, progress)?])
    }
}
