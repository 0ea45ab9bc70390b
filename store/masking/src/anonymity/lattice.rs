//! Searches all combinations of levels for the one with the least loss.
//!
//! The search starts at the coarsest combination, and lowers one level at a time, which splits classes. A part of a class that
//! is too small or too uniform is so too. So if a combination suppresses too many rows, the search skips all below it.

use snapshot::progress::Progress;

use super::{
    Generalisation, Goal, Loss,
    partition::{Class, Merger, Tuple},
};
use owners::{PrivacyError, input::stop_if_asked};

/// Maximum number of quasi-identifiers for which the search is complete.
const COMPLETE_MAX: usize = 11;
/// Limits of the search with more quasi-identifiers. They count work instead of time, so that each run has the same result.
const DESCENTS_MAX: u32 = 2_000;
const VISITED_TUPLES_MAX: u64 = 500_000_000;

/// Different combinations of values in a table.
pub(super) struct Data {
    /// Levels of each quasi-identifier.
    pub(super) levels: Vec<Vec<Labels>>,
    /// For each quasi-identifier and then each sensitive column, the value of each tuple.
    pub(super) leaves: Vec<Vec<u32>>,
    /// Number of rows of each tuple.
    pub(super) counts: Vec<u64>,
}

/// Label and loss of each leaf on one level.
pub(super) struct Labels {
    of_leaf: Vec<u32>,
    loss: Vec<f64>,
}

impl Labels {
    pub(super) fn new(of_leaf: Vec<u32>) -> Self {
        let mut sizes = vec![0_u32; of_leaf.len()];
        of_leaf.iter().for_each(|&label| sizes[label as usize] += 1);
        let others = (of_leaf.len().max(2) - 1) as f64;
        Self {
            loss: of_leaf
                .iter()
                .map(|&label| f64::from(sizes[label as usize] - 1) / others)
                .collect(),
            of_leaf,
        }
    }
}

struct Search<'a> {
    data: &'a Data,
    goal: &'a Goal,
    progress: &'a Progress,
    rows: u64,
    /// Tuples, with those of each class next to each other. Splitting moves them only within their class.
    order: Vec<Tuple>,
    /// Tuples of each label, while a class is split.
    buckets: Vec<Vec<Tuple>>,
    visited_tuples: u64,
    best: Option<Generalisation>,
}

/// Returns the best generalisation, and for each tuple if it stays. Returns `None` if none reaches the goal.
pub(super) fn search(
    data: &Data,
    goal: &Goal,
    progress: &Progress,
) -> Result<Option<(Generalisation, Vec<bool>)>, PrivacyError> {
    let labels = data
        .levels
        .iter()
        .map(|levels| levels[0].of_leaf.len())
        .max()
        .unwrap_or(0);
    let mut search = Search {
        data,
        goal,
        progress,
        rows: data.counts.iter().sum(),
        order: (0..)
            .zip(&data.counts)
            .map(|(number, &rows)| Tuple { number, rows })
            .collect(),
        buckets: vec![Vec::new(); labels],
        visited_tuples: 0,
        best: None,
    };
    let mut top: Vec<usize> = data.levels.iter().map(|levels| levels.len() - 1).collect();
    let classes = search.classes(&top);
    if search.rate(&top, &classes).is_none() {
        return Ok(None);
    }
    if top.len() <= COMPLETE_MAX {
        search.visit(&mut top, &classes, 0, &mut Merger::new(data))?;
    } else {
        for descent in 0..DESCENTS_MAX {
            search.descend(top.clone(), classes.clone(), descent)?;
        }
    }
    let best = search.best.take().expect("the top reaches the goal");
    let mut is_kept = vec![false; data.counts.len()];
    for class in search.classes(&best.levels) {
        search.order[class.tuples]
            .iter()
            .for_each(|&tuple| is_kept[tuple.number] = true);
    }
    Ok(Some((best, is_kept)))
}

impl Search<'_> {
    fn classes(&mut self, levels: &[usize]) -> Vec<Class> {
        let all = vec![Class {
            tuples: 0..self.order.len(),
            rows: self.rows,
        }];
        levels
            .iter()
            .enumerate()
            .fold(all, |classes, (attribute, level)| {
                self.split(&classes, attribute, *level)
            })
    }

    /// Tries all levels of an attribute and of those after it, which are at their top.
    fn visit(
        &mut self,
        levels: &mut [usize],
        classes: &[Class],
        attribute: usize,
        merger: &mut Merger,
    ) -> Result<(), PrivacyError> {
        let Some(&top) = levels.get(attribute) else {
            return Ok(());
        };
        stop_if_asked(self.progress)?;
        let (merged, mut classes) = merger.merge(&self.order, classes, attribute);
        let order = std::mem::replace(&mut self.order, merged);
        self.visit(levels, &classes, attribute + 1, merger)?;
        for level in (0..top).rev() {
            levels[attribute] = level;
            classes = self.split(&classes, attribute, level);
            if self.rate(levels, &classes).is_none() {
                break;
            }
            self.visit(levels, &classes, attribute + 1, merger)?;
        }
        (levels[attribute], self.order) = (top, order);
        Ok(())
    }

    /// Lowers one level after the other, as far as possible. The first descent takes the best step, and others the better of two.
    fn descend(
        &mut self,
        mut levels: Vec<usize>,
        mut classes: Vec<Class>,
        number: u32,
    ) -> Result<(), PrivacyError> {
        let mut random = fastrand::Rng::with_seed(number.into());
        let mut open: Vec<usize> = (0..levels.len())
            .filter(|&attribute| levels[attribute] > 0)
            .collect();
        while !open.is_empty() && self.visited_tuples < VISITED_TUPLES_MAX {
            stop_if_asked(self.progress)?;
            random.shuffle(&mut open);
            let mut steps = Vec::new();
            for attribute in open
                .clone()
                .into_iter()
                .take(if number == 0 { usize::MAX } else { 2 })
            {
                levels[attribute] -= 1;
                let finer = self.split(&classes, attribute, levels[attribute]);
                match self.rate(&levels, &finer) {
                    Some(loss) => steps.push((loss, attribute)),
                    None => open.retain(|other| *other != attribute),
                }
                levels[attribute] += 1;
            }
            if let Some((_, attribute)) = steps.into_iter().min_by(|a, b| a.0.total_cmp(&b.0)) {
                levels[attribute] -= 1;
                classes = self.split(&classes, attribute, levels[attribute]);
                open.retain(|&attribute| levels[attribute] > 0);
            }
        }
        Ok(())
    }

    /// Splits classes by the labels of one level, and returns the parts that reach the goal.
    fn split(&mut self, classes: &[Class], attribute: usize, level: usize) -> Vec<Class> {
        let (leaves, labels) = (
            &self.data.leaves[attribute],
            &self.data.levels[attribute][level].of_leaf,
        );
        let (mut parts, mut used) = (Vec::new(), Vec::new());
        for class in classes {
            self.visited_tuples += class.tuples.len() as u64;
            for &tuple in &self.order[class.tuples.clone()] {
                let label = labels[leaves[tuple.number] as usize] as usize;
                if self.buckets[label].is_empty() {
                    used.push(label);
                }
                self.buckets[label].push(tuple);
            }
            let mut start = class.tuples.start;
            for label in used.drain(..) {
                let bucket = &self.buckets[label];
                let (tuples, rows) = (
                    start..start + bucket.len(),
                    bucket.iter().map(|&tuple| tuple.rows).sum(),
                );
                self.order[tuples.clone()].copy_from_slice(bucket);
                start = tuples.end;
                if rows >= self.goal.k() && self.is_diverse(bucket) {
                    parts.push(Class { tuples, rows });
                }
                self.buckets[label].clear();
            }
        }
        parts
    }

    fn is_diverse(&self, tuples: &[Tuple]) -> bool {
        self.goal.l() == 1
            || self.data.leaves[self.data.levels.len()..]
                .iter()
                .all(|values| {
                    let mut seen = std::collections::BTreeSet::new();
                    tuples.iter().any(|&tuple| {
                        seen.insert(values[tuple.number]) && seen.len() as u64 >= self.goal.l()
                    })
                })
    }

    /// Returns the loss of a combination, and remembers the best one. Returns `None` if it suppresses too many rows.
    fn rate(&mut self, levels: &[usize], classes: &[Class]) -> Option<f64> {
        let suppressed_rows = self.rows - classes.iter().map(|class| class.rows).sum::<u64>();
        let (rows, suppressed) = (self.rows.max(1) as f64, suppressed_rows as f64);
        if suppressed / rows > self.goal.suppression {
            return None;
        }
        let of_class = |class: &Class| {
            let tuple = self.order[class.tuples.start].number;
            let of_attribute = |(attribute, level): (usize, &usize)| {
                self.data.levels[attribute][*level].loss
                    [self.data.leaves[attribute][tuple] as usize]
            };
            levels.iter().enumerate().map(of_attribute).sum::<f64>() * class.rows as f64
        };
        let loss = match self.goal.loss {
            Loss::Mean => {
                (classes.iter().map(of_class).sum::<f64>() / levels.len() as f64 + suppressed)
                    / rows
            }
            Loss::Discernibility => {
                classes
                    .iter()
                    .map(|class| (class.rows as f64).powi(2))
                    .sum::<f64>()
                    + suppressed * rows
            }
        };
        let height = |levels: &[usize]| levels.iter().sum::<usize>();
        if self
            .best
            .as_ref()
            .is_none_or(|best| (loss, height(levels)) < (best.loss, height(&best.levels)))
        {
            self.best = Some(Generalisation {
                levels: levels.to_vec(),
                measure: self.goal.loss,
                loss,
                suppressed_rows,
                is_optimal: levels.len() <= COMPLETE_MAX,
            });
        }
        Some(loss)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    /// Returns random tuples with values below 4 and one sensitive column. Each level halves the values.
    fn random_data(attributes: usize, random: &mut fastrand::Rng) -> Data {
        let levels = || {
            (0..3)
                .map(|level| Labels::new((0..4).map(|leaf| leaf >> level).collect()))
                .collect()
        };
        Data {
            levels: (0..attributes).map(|_| levels()).collect(),
            leaves: (0..=attributes)
                .map(|_| (0..60).map(|_| random.u32(0..4)).collect())
                .collect(),
            counts: (0..60).map(|_| random.u64(1..4)).collect(),
        }
    }

    fn discernibility(data: &Data, goal: &Goal, levels: &[usize]) -> Option<u64> {
        let mut classes = BTreeMap::<Vec<u32>, (u64, BTreeSet<u32>)>::new();
        for (tuple, count) in data.counts.iter().enumerate() {
            let class = classes
                .entry(
                    levels
                        .iter()
                        .zip(&data.leaves)
                        .map(|(level, leaves)| leaves[tuple] >> level)
                        .collect(),
                )
                .or_default();
            class.0 += count;
            class.1.insert(data.leaves[levels.len()][tuple]);
        }
        classes.retain(|_, (rows, values)| *rows >= goal.k() && values.len() as u64 >= goal.l());
        let rows: u64 = data.counts.iter().sum();
        let suppressed = rows - classes.values().map(|class| class.0).sum::<u64>();
        (suppressed * 10 <= rows)
            .then(|| classes.values().map(|class| class.0.pow(2)).sum::<u64>() + suppressed * rows)
    }

    fn goal(k: u64, l: u64) -> Goal {
        Goal {
            k: k.try_into().ok(),
            l: l.try_into().ok(),
            suppression: 0.1,
            loss: Loss::Discernibility,
            ..Goal::default()
        }
    }

    #[test]
    fn finds_the_same_loss_as_trying_every_combination() {
        for seed in 0..200 {
            let mut random = fastrand::Rng::with_seed(seed);
            let (data, goal) = (
                random_data(4, &mut random),
                goal(random.u64(1..12), random.u64(1..6)),
            );
            let expected = (0..81)
                .filter_map(|n| {
                    discernibility(&data, &goal, &[n % 3, n / 3 % 3, n / 9 % 3, n / 27])
                })
                .min();
            let found = search(&data, &goal, &Progress::default()).unwrap();
            assert_eq!(
                found.map(|(best, _)| best.loss as u64),
                expected,
                "seed {seed}"
            );
        }
    }

    #[test]
    fn ends_with_a_valid_result_for_thirty_quasi_identifiers() {
        let (data, goal) = (
            random_data(30, &mut fastrand::Rng::with_seed(1)),
            goal(4, 2),
        );
        let (best, _) = search(&data, &goal, &Progress::default()).unwrap().unwrap();
        assert!(!best.is_optimal && best.levels != [2; 30]);
        assert_eq!(
            discernibility(&data, &goal, &best.levels),
            Some(best.loss as u64)
        );
    }
}
