//! Reads the keys of rows in a form that is equal for a child and its parents.

use std::collections::HashMap;

use tables::{
    rows::Value,
    schema::{Schema, Table},
};

use super::periods::Periods;
use crate::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::{Key, Reference, Role, has_values},
    schema::by_table,
};

/// Byte after each part of a key. No text contains it.
pub(crate) const PART_END: u8 = 0xff;

/// Key of a row at one end of a reference.
#[derive(Clone, Copy)]
pub(crate) struct KeyUse<'a> {
    /// Position of the reference. For a parent, it is the same as `target`.
    pub reference: usize,
    /// Position of the first reference with the same parents.
    pub target: usize,
    pub(crate) is_child: bool,
    pub bytes: &'a [u8],
}

pub(crate) struct KeyReader<'a> {
    schema: &'a Schema,
    references: &'a [Reference],
    /// For each reference, the first one with the same parents.
    pub targets: Vec<usize>,
    /// Positions of the references that start or end at each table.
    by_table: Vec<Vec<usize>>,
    /// For each reference, the part of its key that is a period.
    period_parts: Vec<Option<usize>>,
    /// Result of [`KeyReader::read_periods`], by target.
    periods: HashMap<usize, Periods>,
    buffer: Vec<u8>,
}

/// References that concern one table.
#[derive(Default)]
pub(crate) struct Uses<'a> {
    as_parent: Vec<(usize, &'a Key)>,
    as_child: Vec<(usize, &'a Reference)>,
    pub columns: Vec<usize>,
}

impl<'a> KeyReader<'a> {
    pub(crate) fn new(schema: &'a Schema, references: &'a [Reference]) -> Self {
        let mut first_with_parents = HashMap::new();
        let targets = (0..).zip(references).map(|(index, reference)| {
            *first_with_parents
                .entry((&reference.parents, &reference.parent_when, reference.key()))
                .or_insert(index)
        });
        Self {
            schema,
            references,
            targets: targets.collect(),
            by_table: by_table(
                schema.tables.len(),
                references.iter().map(Reference::tables),
            ),
            period_parts: references.iter().map(|own| own.period(schema)).collect(),
            periods: HashMap::new(),
            buffer: Vec::new(),
        }
    }

    /// Reads the periods of all parents, so that a child gets the key of each one that it overlaps. Until then, periods count
    /// as empty texts, and a key leads to the parents of all times.
    pub(crate) fn read_periods(
        &mut self,
        input: &mut Input<'_>,
        roles: &[Role],
    ) -> Result<(), PrivacyError> {
        let schema = self.schema;
        for (index, reference) in self.references.iter().enumerate() {
            let Some(part) = self.period_parts[index].filter(|_| self.targets[index] == index)
            else {
                continue;
            };
            let mut by_key = HashMap::<Vec<u8>, Vec<String>>::new();
            for end in reference
                .parents
                .iter()
                .filter(|end| roles[end.table] != Role::Excluded)
            {
                input.rows(&schema.tables[end.table], &end.columns, |row| {
                    let values = end.columns.iter().map(|&column| row.value(column));
                    self.encode(index, false, values, &mut |key: KeyUse<'_>| {
                        let period = row
                            .value(end.columns[part])?
                            .map(|own| own.text.into_owned());
                        by_key.entry(key.bytes.to_vec()).or_default().extend(period);
                        Ok(())
                    })
                })?;
            }
            let Key { table, columns } = &reference.parents[0];
            let can_order = schema.can_order(&schema.tables[*table].columns[columns[part]].domain);
            self.periods.insert(index, Periods::new(by_key, can_order));
        }
        Ok(())
    }

    /// Sorts the references that start or end at a table.
    pub(crate) fn uses_of(&self, table: &Table) -> Uses<'a> {
        let mut uses = Uses::default();
        for &index in &self.by_table[table.index] {
            let reference = &self.references[index];
            if reference.child.table == table.index {
                uses.as_child.push((index, reference));
                let types = reference.when.iter().map(|(column, _)| column);
                (uses.columns).extend(reference.child.columns.iter().chain(types));
            }
            for key in reference
                .parents
                .iter()
                .filter(|key| key.table == table.index && self.targets[index] == index)
            {
                uses.as_parent.push((index, key));
                uses.columns.extend(&key.columns);
                uses.columns
                    .extend(reference.parent_when.iter().map(|(column, _)| column));
            }
        }
        uses
    }

    /// Passes each key of a row to `visit`. As in SQL, a key with a NULL refers to nothing, and is left out.
    pub(crate) fn read(
        &mut self,
        uses: &Uses<'_>,
        row: Row<'_>,
        mut visit: impl FnMut(KeyUse<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        for &(index, key) in &uses.as_parent {
            if !has_values(row, &self.references[index].parent_when)? {
                continue;
            }
            let values = key.columns.iter().map(|&column| row.value(column));
            self.encode(index, false, values, &mut visit)?;
        }
        for &(index, reference) in &uses.as_child {
            match &reference.path {
                _ if !has_values(row, &reference.when)? => {}
                None => {
                    let columns = reference.child.columns.iter();
                    let values = columns.map(|&column| row.value(column));
                    self.encode(index, true, values, &mut visit)?;
                }
                Some(path) => {
                    for key in reference.keys_in_json(row, path)? {
                        self.encode(index, true, [Ok(Some(key))].into_iter(), &mut visit)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn encode<'v>(
        &mut self,
        reference: usize,
        is_child: bool,
        values: impl Iterator<Item = Result<Option<Value<'v>>, PrivacyError>>,
        visit: &mut impl FnMut(KeyUse<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let own = &self.references[reference];
        let end = if is_child {
            &own.child
        } else {
            &own.parents[0]
        };
        let domain = |key: &Key, part: usize| {
            &self.schema.tables[key.table].columns[key.columns[part]].domain
        };
        self.buffer.clear();
        let mut period = None;
        for (part, value) in values.enumerate() {
            let Some(value) = value? else { return Ok(()) };
            if self.period_parts[reference] == Some(part) {
                period = Some(value.text);
                self.buffer.push(PART_END);
                continue;
            }
            let text = domain(end, part).without_padding(&value.text);
            self.buffer
                .extend_from_slice(domain(own.key(), part).canonical(text).as_bytes());
            self.buffer.push(PART_END);
        }
        let target = self.targets[reference];
        let mut pass = |bytes: &[u8]| {
            visit(KeyUse {
                reference,
                target,
                is_child,
                bytes,
            })
        };
        let Some((period, periods)) =
            period.and_then(|own| Some((own, self.periods.get(&target)?)))
        else {
            return pass(&self.buffer);
        };
        let texts = if is_child {
            periods.of_parents(&self.buffer, &period)
        } else {
            Some(vec![&*period])
        };
        let unordered = || {
            let problem = Problem::new(
                "cannot tell which periods overlap: their bounds are neither numbers nor times",
                "exclude the table that has this foreign key, or give its period a built-in type of range",
            );
            problem.at(self.references[reference].label(self.schema))
        };
        for text in texts.ok_or_else(unordered)? {
            pass(&[&self.buffer[..], text.as_bytes()].concat())?;
        }
        Ok(())
    }
}
