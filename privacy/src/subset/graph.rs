//! Builds the graph of the references between all rows, with one pass over each table.
//!
//! Each key becomes a keyed hash with the number of its row. Sorting brings the children of a key behind their parent.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
};

use connectors::database::Value;
use snapshot::progress::Progress;
use zeroize::Zeroizing;

use super::{
    columns::is_unique,
    edges::{ABSENT, Edges, Neighbour},
};
use crate::{
    PrivacyError, Problem,
    input::{Input, Row, stop_if_asked},
    map::{Key, Reference, ResolvedMap, Role, has_values},
    schema::{Schema, Table, by_table},
    sort::{Sorter, keyed_hash, random_key},
};

/// Flag in the records of children, which sorts them after their parents.
const CHILD: u64 = 1 << 63;
/// Maximum number of rows with the same key. Only a declared reference can lead to several. One that starts at a unique key has
/// no limit, because it makes one edge for each of them.
const PARENTS_MAX: usize = 1024;

/// References between rows. The rows of all tables have consecutive numbers.
#[derive(Debug)]
pub(crate) struct Graph {
    /// Numbers of the rows of each table.
    pub(crate) rows: Vec<Range<u64>>,
    pub(crate) to_parents: Edges,
    pub(crate) to_children: Edges,
    /// References with `when` or `path` that no row has, although their table has rows.
    pub(crate) unused: BTreeSet<String>,
}

impl Graph {
    /// Reads the keys of all tables. Also passes each row to `visit`, with its number and the column that `extra` has for its table.
    pub(crate) fn read(
        input: &mut Input<'_>,
        schema: &Schema,
        map: &ResolvedMap,
        extra: &[Option<usize>],
        mut visit: impl FnMut(u64, Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<Self, PrivacyError> {
        let references = &map.references[..];
        let mut first_with_parents = HashMap::new();
        let targets = (0..).zip(references).map(|(index, reference)| {
            *first_with_parents
                .entry(&reference.parents)
                .or_insert(index)
        });
        let by_table = by_table(
            schema.tables.len(),
            references.iter().map(Reference::tables),
        );
        let mut keys = Keys {
            schema,
            references,
            targets: targets.collect(),
            secret: random_key()?,
            records: Sorter::default(),
            is_used: vec![false; references.len()],
            buffer: Vec::new(),
        };
        let (mut rows, mut end) = (Vec::new(), 0);
        for table in &schema.tables {
            let start = end;
            if map.roles[table.index] != Role::Excluded {
                let mut uses = keys.uses_of(table, &by_table[table.index]);
                uses.columns.extend(extra[table.index]);
                end += input.rows(table, &uses.columns, |row| {
                    keys.add_row(&uses, start + row.number, row)?;
                    visit(start + row.number, row)
                })?;
            }
            rows.push(start..end);
        }
        // Each partition has the reference once.
        let labels = |is_used: bool| -> BTreeSet<String> {
            let found = references
                .iter()
                .zip(&keys.is_used)
                .filter(|(reference, used)| {
                    **used == is_used
                        && !reference.is_plain()
                        && !rows[reference.child.table].is_empty()
                });
            found
                .map(|(reference, _)| reference.label(schema))
                .collect()
        };
        let unused = &labels(false) - &labels(true);
        let [to_parents, to_children] = keys.join(&input.progress)?;
        Ok(Self {
            rows,
            unused,
            to_parents,
            to_children,
        })
    }

    /// Returns the table of a row, and the position of the row in it.
    pub(crate) fn locate(&self, row: u64) -> (usize, u64) {
        let table = self.rows.partition_point(|rows| rows.end <= row);
        (table, row - self.rows[table].start)
    }
}

/// Hashed keys of parents and children.
struct Keys<'a> {
    schema: &'a Schema,
    references: &'a [Reference],
    /// For each reference, the first one with the same parents.
    targets: Vec<usize>,
    secret: Zeroizing<[u8; 32]>,
    records: Sorter<3>,
    buffer: Vec<u8>,
    is_used: Vec<bool>,
}

/// References that concern one table.
#[derive(Default)]
struct Uses<'a> {
    as_parent: Vec<(usize, &'a Key)>,
    as_child: Vec<(usize, &'a Reference)>,
    columns: Vec<usize>,
}

impl<'a> Keys<'a> {
    /// Sorts the references that start or end at a table, given by their positions.
    fn uses_of(&self, table: &Table, positions: &[usize]) -> Uses<'a> {
        let mut uses = Uses::default();
        for &index in positions {
            let reference = &self.references[index];
            if reference.child.table == table.index {
                uses.as_child.push((index, reference));
                uses.columns.extend(
                    reference
                        .child
                        .columns
                        .iter()
                        .chain(reference.when.iter().map(|(column, _)| column)),
                );
            }
            for key in reference
                .parents
                .iter()
                .filter(|key| key.table == table.index && self.targets[index] == index)
            {
                uses.as_parent.push((index, key));
                uses.columns.extend(&key.columns);
            }
        }
        uses
    }

    fn add_row(&mut self, uses: &Uses<'_>, number: u64, row: Row<'_>) -> Result<(), PrivacyError> {
        let end = |reference| Neighbour {
            row: number,
            reference,
        };
        for &(index, key) in &uses.as_parent {
            self.add(
                end(index),
                0,
                key.columns.iter().map(|&column| row.value(column)),
            )?;
        }
        for &(index, reference) in &uses.as_child {
            match &reference.path {
                _ if !has_values(row, &reference.when)? => {}
                None => self.add(
                    end(index),
                    CHILD,
                    reference
                        .child
                        .columns
                        .iter()
                        .map(|&column| row.value(column)),
                )?,
                Some(path) => {
                    for key in reference.keys_in_json(row, path)? {
                        self.add(end(index), CHILD, [Ok(Some(key))].into_iter())?;
                    }
                }
            }
        }
        Ok(())
    }

    fn add<'v>(
        &mut self,
        end: Neighbour,
        flag: u64,
        values: impl Iterator<Item = Result<Option<Value<'v>>, PrivacyError>>,
    ) -> Result<(), PrivacyError> {
        let Reference { child, parents, .. } = &self.references[end.reference];
        let domain = |key: &Key, part: usize| {
            &self.schema.tables[key.table].columns[key.columns[part]].domain
        };
        self.is_used[end.reference] |= flag == CHILD;
        self.buffer.clear();
        self.buffer
            .extend(self.targets[end.reference].to_le_bytes());
        for (part, value) in values.enumerate() {
            // As in SQL, a key with a NULL refers to nothing.
            let Some(value) = value? else { return Ok(()) };
            let text = if flag == CHILD {
                domain(child, part).without_padding(&value.text)
            } else {
                &value.text
            };
            self.buffer
                .extend_from_slice(domain(&parents[0], part).canonical(text).as_bytes());
            // No text contains this byte.
            self.buffer.push(0xff);
        }
        let [high, low] = keyed_hash(&self.secret, &self.buffer);
        Ok(self.records.push([high, low, flag | end.pack()])?)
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
