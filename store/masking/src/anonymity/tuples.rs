//! Counts the different combinations of values in a table, and numbers their labels on each level.

use std::collections::HashMap;

use tables::rows::Value;

use super::{
    Goal,
    lattice::{Data, Labels},
};
use crate::transform::Level;
use owners::{PrivacyError, Problem, input::Row, spelling::Style};

/// Maximum memory in bytes for the combinations, and for the search among them.
const MEMORY_MAX: usize = 80 << 20;
/// Approximate size in bytes of an entry in a hash table, with its allocation.
const ENTRY_SIZE: usize = 96;

/// Numbers texts in the order of their first appearance.
#[derive(Debug, Default)]
pub(super) struct Dictionary {
    pub(super) texts: HashMap<Box<str>, u32>,
    null: Option<u32>,
}

impl Dictionary {
    pub(super) fn len(&self) -> usize {
        self.texts.len() + usize::from(self.null.is_some())
    }

    pub(super) fn code(&mut self, value: Option<&Value<'_>>) -> u32 {
        let next = self.len() as u32;
        match value {
            None => *self.null.get_or_insert(next),
            Some(value) => {
                self.texts.get(&*value.text).copied().unwrap_or_else(|| {
                    *self.texts.entry(value.text.as_ref().into()).or_insert(next)
                })
            }
        }
    }
}

/// Column with its levels. Its *leaves* are its values on the lowest level.
struct Attribute {
    levels: Vec<Level>,
    style: Style,
    dictionaries: Vec<Dictionary>,
    /// For each level, the label of each leaf.
    labels: Vec<Vec<u32>>,
}

impl Attribute {
    /// Returns the number of a leaf. Adds the memory that a new one takes to `memory`.
    fn leaf(&mut self, value: Option<&Value<'_>>, memory: &mut usize) -> Result<u32, Problem> {
        if matches!(self.levels[0], Level::Original | Level::Hierarchy(_, 0))
            && let Some(leaf) = value.and_then(|value| self.dictionaries[0].texts.get(&*value.text))
        {
            return Ok(*leaf);
        }
        let leaf =
            self.dictionaries[0].code(self.levels[0].apply(value.cloned(), &self.style)?.as_ref());
        if leaf as usize == self.labels[0].len() {
            for ((level, dictionary), labels) in self
                .levels
                .iter()
                .zip(&mut self.dictionaries)
                .zip(&mut self.labels)
            {
                labels.push(dictionary.code(level.apply(value.cloned(), &self.style)?.as_ref()));
            }
            *memory += 2 * (ENTRY_SIZE + value.map_or(0, |value| value.text.len()));
        }
        Ok(leaf)
    }

    fn finish(&mut self) -> Result<Vec<Labels>, Problem> {
        // The loss also counts the values of a hierarchy that no row has.
        if let Level::Hierarchy(lines, 0) = self.levels[0].clone() {
            lines
                .keys()
                .try_for_each(|text| self.leaf(Some(&Value::text(text)), &mut 0).map(drop))?;
        }
        for (level, pair) in self.labels.windows(2).enumerate() {
            let mut above = HashMap::new();
            if pair[0]
                .iter()
                .zip(&pair[1])
                .any(|(fine, coarse)| *above.entry(fine).or_insert(coarse) != coarse)
            {
                return Err(Problem::new(
                    format!(
                        "level {} separates values that level {level} joins",
                        level + 1
                    ),
                    "list the levels from fine to coarse, with each interval a multiple of the one before it",
                ));
            }
        }
        Ok(self
            .labels
            .iter()
            .map(|labels| Labels::new(labels.clone()))
            .collect())
    }
}

pub(super) struct Tuples {
    attributes: Vec<Attribute>,
    numbers: HashMap<Box<[u32]>, u32>,
    counts: Vec<u64>,
    memory: usize,
}

impl Tuples {
    pub(super) fn new(levels: Vec<(Vec<Level>, Style)>) -> Self {
        let attribute = |(levels, style): (Vec<Level>, Style)| Attribute {
            dictionaries: levels.iter().map(|_| Dictionary::default()).collect(),
            labels: vec![Vec::new(); levels.len()],
            levels,
            style,
        };
        Self {
            attributes: levels.into_iter().map(attribute).collect(),
            numbers: HashMap::new(),
            counts: Vec::new(),
            memory: 0,
        }
    }

    /// Returns the number of the combination of values that a row has in `columns`.
    pub(super) fn number(
        &mut self,
        row: Row<'_>,
        columns: &[usize],
        values: &[Option<Value<'_>>],
    ) -> Result<usize, PrivacyError> {
        let leaves = self.attributes.iter_mut().zip(columns).zip(values).map(
            |((attribute, &column), value)| {
                attribute
                    .leaf(value.as_ref(), &mut self.memory)
                    .map_err(|problem| row.error_in(column, problem))
            },
        );
        let next = self.counts.len() as u32;
        Ok(*self
            .numbers
            .entry(leaves.collect::<Result<_, _>>()?)
            .or_insert(next) as usize)
    }

    pub(super) fn add(
        &mut self,
        row: Row<'_>,
        columns: &[usize],
        values: &[Option<Value<'_>>],
    ) -> Result<(), PrivacyError> {
        let number = self.number(row, columns, values)?;
        if number == self.counts.len() {
            self.counts.push(0);
            self.memory += ENTRY_SIZE + 24 * values.len();
        }
        self.counts[number] += 1;
        if self.memory > MEMORY_MAX {
            let what = format!(
                "the search for k-anonymity cannot hold more than {number} different combinations of values"
            );
            return Err(row.error(Problem::new(
                what,
                "give the finest quasi-identifier a fixed `level`, such as the year of a date",
            )));
        }
        Ok(())
    }

    pub(super) fn data(&mut self, goal: &Goal) -> Result<Data, Problem> {
        let levels = self
            .attributes
            .iter_mut()
            .zip(&goal.quasi_identifiers)
            .map(|(attribute, name)| attribute.finish().map_err(|problem| problem.at(name)));
        let levels = levels.collect::<Result<_, _>>()?;
        let mut leaves = vec![vec![0; self.counts.len()]; self.attributes.len()];
        for (tuple, number) in &self.numbers {
            leaves
                .iter_mut()
                .zip(tuple)
                .for_each(|(column, leaf)| column[*number as usize] = *leaf);
        }
        Ok(Data {
            levels,
            leaves,
            counts: self.counts.clone(),
        })
    }
}
