//! Measures the three risks of the opinion WP216: singling out, linkability and inference.
//!
//! The measures have the names and definitions of the Python package `pycanon`. NULL counts as a value.

use std::io;

use serde::Serialize;
use tables::rows::Value;
use zeroize::Zeroizing;

use super::{Goal, tuples::Dictionary};
use owners::{
    PrivacyError,
    sort::{Sorter, keyed_hash, random_key},
    spelling::NumberStyle,
};

/// Maximum memory in bytes for the different values of all sensitive columns. Beyond it, inference is not measured.
const VALUES_SIZE_MAX: usize = 16 << 20;
const EXPOSED_MAX: usize = 5;

#[derive(Clone, Debug, Default, Serialize)]
pub struct Risk {
    pub rows: u64,
    pub classes: u64,
    /// Size of the smallest class.
    pub k_anonymity: u64,
    /// Number of rows that are alone in their class.
    pub unique_rows: u64,
    /// Highest chance to link a known person to the right row: 1 / k.
    pub max_rir: f64,
    /// Mean of this chance over all classes.
    pub average_rir: f64,
    /// Mean of this chance over all rows.
    pub average_risk: f64,
    /// Measures of each sensitive column. Empty if they have too many different values.
    pub inference: Vec<Inference>,
    /// Smallest classes.
    pub most_exposed: Vec<ExposedClass>,
}

/// Worst value of each measure among all classes, for one sensitive column.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Inference {
    pub column: String,
    pub l_diversity: u64,
    pub entropy_l_diversity: u64,
    /// Share of the most frequent value.
    pub alpha: f64,
    pub t_closeness: f64,
    pub basic_beta_likeness: f64,
    pub enhanced_beta_likeness: f64,
    pub delta_disclosure: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ExposedClass {
    pub rows: u64,
    /// Least number of different values in a sensitive column.
    pub sensitive_values: Option<u64>,
}

/// Rows as keyed hashes of their classes, with numbers for their sensitive values.
pub(super) struct Tally {
    secret: Zeroizing<[u8; 32]>,
    quasi_identifiers: usize,
    /// Hashes of classes with sensitive values. A row has a record for each sensitive column, and at least one.
    records: Sorter<3>,
    sensitive: Vec<Sensitive>,
    values_size: usize,
}

#[derive(Default)]
struct Sensitive {
    name: String,
    dictionary: Dictionary,
    counts: Vec<u64>,
}

impl Tally {
    pub(super) fn new(goal: &Goal) -> Result<Self, PrivacyError> {
        let sensitive = goal
            .sensitive
            .iter()
            .map(|name| Sensitive {
                name: name.clone(),
                ..Sensitive::default()
            })
            .collect();
        Ok(Self {
            secret: random_key()?,
            quasi_identifiers: goal.quasi_identifiers.len(),
            records: Sorter::default(),
            sensitive,
            values_size: 0,
        })
    }

    /// Adds a row, with the values of its quasi-identifiers and then of its sensitive columns.
    pub(super) fn add(&mut self, values: &[Option<Value<'_>>]) -> io::Result<()> {
        let ((known, sensitive), mut key) = (
            values.split_at(self.quasi_identifiers),
            Vec::with_capacity(128),
        );
        for value in known {
            // No text contains these bytes.
            key.extend_from_slice(
                value
                    .as_ref()
                    .map_or(&[0xfe], |value| value.text.as_bytes()),
            );
            key.push(0xff);
        }
        let [high, low] = keyed_hash(&self.secret, &key);
        if self.values_size > VALUES_SIZE_MAX {
            self.sensitive.clear();
        }
        for (position, (column, value)) in (0..).zip(self.sensitive.iter_mut().zip(sensitive)) {
            let code = column.dictionary.code(value.as_ref());
            if code as usize == column.counts.len() {
                column.counts.push(0);
                self.values_size += 96 + value.as_ref().map_or(0, |value| value.text.len());
            }
            column.counts[code as usize] += 1;
            self.records
                .push([high, low, position << 32 | u64::from(code)])?;
        }
        if self.sensitive.is_empty() {
            self.records.push([high, low, 0])
        } else {
            Ok(())
        }
    }

    pub(super) fn finish(self) -> io::Result<Risk> {
        let distributions: Vec<Distribution> =
            self.sensitive.iter().map(Distribution::new).collect();
        let mut risk = Risk::default();
        // Sorted values of the present class, each with its number of rows.
        let (mut hash, mut class) = ([0; 2], Vec::<(u64, u64)>::new());
        self.records.drain(|[high, low, value]| {
            if std::mem::replace(&mut hash, [high, low]) != hash {
                risk.add_class(class.drain(..).as_slice(), &distributions);
            }
            match class.last_mut() {
                Some((last, count)) if *last == value => *count += 1,
                _ => class.push((value, 1)),
            }
            io::Result::Ok(())
        })?;
        risk.add_class(&class, &distributions);
        if let Some(smallest) = risk.most_exposed.first() {
            risk.k_anonymity = smallest.rows;
            risk.max_rir = 1.0 / smallest.rows as f64;
            risk.average_rir /= risk.classes as f64;
            risk.average_risk = risk.classes as f64 / risk.rows as f64;
        }
        for ((inference, column), distribution) in risk
            .inference
            .iter_mut()
            .zip(self.sensitive)
            .zip(distributions)
        {
            inference.column = column.name;
            inference.enhanced_beta_likeness = inference.basic_beta_likeness.min(
                distribution
                    .shares
                    .into_iter()
                    .fold(1.0, f64::min)
                    .ln()
                    .abs(),
            );
        }
        Ok(risk)
    }
}

impl Risk {
    fn add_class(&mut self, values: &[(u64, u64)], distributions: &[Distribution]) {
        let columns = || values.chunk_by(|a, b| a.0 >> 32 == b.0 >> 32);
        let Some(rows) = columns()
            .next()
            .map(|first| first.iter().map(|(_, count)| count).sum::<u64>())
        else {
            return;
        };
        self.rows += rows;
        self.classes += 1;
        self.unique_rows += u64::from(rows == 1);
        self.average_rir += 1.0 / rows as f64;
        self.inference.resize(
            distributions.len(),
            Inference {
                l_diversity: u64::MAX,
                entropy_l_diversity: u64::MAX,
                ..Inference::default()
            },
        );
        for ((values, distribution), worst) in columns().zip(distributions).zip(&mut self.inference)
        {
            let shares: Vec<(usize, f64)> = values
                .iter()
                .map(|&(value, count)| (value as u32 as usize, count as f64 / rows as f64))
                .collect();
            distribution.compare(&shares, worst);
        }
        self.most_exposed.push(ExposedClass {
            rows,
            sensitive_values: columns()
                .take(distributions.len())
                .map(|values| values.len() as u64)
                .min(),
        });
        self.most_exposed.sort_unstable();
        self.most_exposed.truncate(EXPOSED_MAX);
    }
}

/// Distribution of a sensitive column in the whole table.
struct Distribution {
    shares: Vec<f64>,
    /// Rank of each value. Empty unless all values are numbers.
    ranks: Vec<usize>,
    /// For each rank, the share of the values up to it.
    cumulative: Vec<f64>,
    /// For each rank and the end, the sum of `cumulative` before it.
    sums: Vec<f64>,
}

impl Distribution {
    fn new(column: &Sensitive) -> Self {
        let rows = column.counts.iter().sum::<u64>() as f64;
        let shares: Vec<f64> = column
            .counts
            .iter()
            .map(|count| *count as f64 / rows)
            .collect();
        let (texts, mut style) = (&column.dictionary.texts, NumberStyle::default());
        texts.keys().for_each(|text| style.observe(text));
        let number = |text| style.read(text).ok()??.plain.parse().ok();
        let mut numbers: Vec<(f64, usize)> = texts
            .iter()
            .filter_map(|(text, code)| Some((number(text)?, *code as usize)))
            .collect();
        if numbers.len() < shares.len().max(2) {
            numbers.clear();
        }
        numbers.sort_by(|a, b| a.0.total_cmp(&b.0));
        let (mut ranks, mut cumulative, mut sums) = (vec![0; numbers.len()], Vec::new(), vec![0.0]);
        for (rank, (_, code)) in numbers.into_iter().enumerate() {
            ranks[code] = rank;
            cumulative.push(cumulative.last().unwrap_or(&0.0) + shares[code]);
            sums.push(sums[rank] + cumulative[rank]);
        }
        Self {
            shares,
            ranks,
            cumulative,
            sums,
        }
    }

    /// Updates `worst` with a class, which is given by the share of each of its values.
    fn compare(&self, class: &[(usize, f64)], worst: &mut Inference) {
        let (mut entropy, mut excess) = (0.0, 0.0);
        for &(code, share) in class {
            let overall = self.shares[code];
            entropy -= share * share.ln();
            excess += (share - overall).max(0.0);
            worst.alpha = worst.alpha.max(share);
            worst.basic_beta_likeness = worst.basic_beta_likeness.max(share / overall - 1.0);
            worst.delta_disclosure = worst.delta_disclosure.max((share / overall).ln().abs());
        }
        worst.l_diversity = worst.l_diversity.min(class.len() as u64);
        worst.entropy_l_diversity = worst
            .entropy_l_diversity
            .min(std::f64::consts::E.powf(entropy) as u64);
        worst.t_closeness = worst.t_closeness.max(if self.ranks.is_empty() {
            excess
        } else {
            self.ordered_distance(class)
        });
    }

    /// Returns the earth mover's distance: the area between both cumulative distributions. That of the class has few steps.
    fn ordered_distance(&self, class: &[(usize, f64)]) -> f64 {
        let mut steps: Vec<(usize, f64)> = class
            .iter()
            .map(|&(code, share)| (self.ranks[code], share))
            .chain([(self.ranks.len(), 0.0)])
            .collect();
        steps.sort_by_key(|(rank, _)| *rank);
        let (mut area, mut start, mut height) = (0.0, 0, 0.0);
        for (end, share) in steps {
            let crossing =
                start + self.cumulative[start..end].partition_point(|overall| *overall < height);
            let above = |from: usize, to: usize| {
                self.sums[to] - self.sums[from] - height * (to - from) as f64
            };
            area += above(crossing, end) - above(start, crossing);
            (start, height) = (end, height + share);
        }
        area / (self.ranks.len() - 1) as f64
    }
}
