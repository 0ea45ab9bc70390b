//! Classes of tuples during the search.

use std::{collections::HashMap, ops::Range};

use super::lattice::Data;

/// Rows that the rest of the search cannot tell apart.
#[derive(Clone, Copy)]
pub(super) struct Tuple {
    /// Position in [`Data`] of one of their combinations of values.
    pub(super) number: usize,
    pub(super) rows: u64,
}

/// Class that reaches the goal.
#[derive(Clone)]
pub(super) struct Class {
    /// Positions in a list of tuples.
    pub(super) tuples: Range<usize>,
    pub(super) rows: u64,
}

/// Joins the tuples of a class that differ only in attributes whose levels are decided. Most of the search then has few tuples.
pub(super) struct Merger {
    /// For each attribute and tuple, a number for the values from this attribute on.
    suffixes: Vec<Vec<u32>>,
    /// Last position of each suffix in a result.
    positions: Vec<usize>,
}

impl Merger {
    pub(super) fn new(data: &Data) -> Self {
        let mut suffixes = vec![vec![0; data.counts.len()]];
        for leaves in data.leaves.iter().rev() {
            let mut numbers = HashMap::new();
            let longer = leaves.iter().zip(&suffixes[0]).map(|(leaf, rest)| {
                let next = numbers.len() as u32;
                *numbers
                    .entry(u64::from(*leaf) << 32 | u64::from(*rest))
                    .or_insert(next)
            });
            suffixes.insert(0, longer.collect());
        }
        Self {
            suffixes,
            positions: vec![0; data.counts.len()],
        }
    }

    pub(super) fn merge(
        &mut self,
        tuples: &[Tuple],
        classes: &[Class],
        attribute: usize,
    ) -> (Vec<Tuple>, Vec<Class>) {
        let (suffixes, mut merged, mut classes) = (
            &self.suffixes[attribute],
            Vec::<Tuple>::new(),
            classes.to_vec(),
        );
        for class in &mut classes {
            let start = merged.len();
            for tuple in &tuples[class.tuples.clone()] {
                let suffix = suffixes[tuple.number];
                let position = &mut self.positions[suffix as usize];
                match merged
                    .get_mut(*position)
                    .filter(|known| *position >= start && suffixes[known.number] == suffix)
                {
                    Some(known) => known.rows += tuple.rows,
                    None => {
                        *position = merged.len();
                        merged.push(*tuple);
                    }
                }
            }
            class.tuples = start..merged.len();
        }
        (merged, classes)
    }
}
