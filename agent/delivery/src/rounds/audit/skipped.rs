//! Evidence from the rounds on which the newest does not build, as after a restore.
//!
//! No tenant's check confirms their facts. They only date the facts that the lineage states again, and name tenants that it must have.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::calendar::Arrival;
use crate::format::round::{
    Changes, Fact, FactKind, InvalidRound, Label, LeafOutcome, Leaves, Round,
};

/// Maximum number of rounds whose leaves wait for a skipped round that builds on them.
const BASES_MAX: usize = 16;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Skipped {
    /// Indices of the rounds whose roots could not be checked.
    pub(super) lost: BTreeSet<u64>,
    /// Index of the first round with each label.
    #[serde(with = "crate::format::pairs")]
    pub(super) labels: BTreeMap<Label, u64>,
    /// First arrival of each fact, by its encoding.
    #[serde(with = "crate::format::pairs")]
    arrivals: BTreeMap<(Label, Vec<u8>), Arrival>,
    /// Position of the last round that had the whole log of each tenant.
    #[serde(with = "crate::format::pairs")]
    whole: BTreeMap<Label, usize>,
    /// Index of the last skipped round that builds on each round.
    #[serde(with = "crate::format::pairs")]
    uses: BTreeMap<u64, u64>,
    #[serde(with = "crate::format::pairs")]
    bases: BTreeMap<u64, Leaves>,
}

impl Skipped {
    pub(super) fn expecting<'a>(rounds: impl Iterator<Item = &'a Round>) -> Self {
        Self {
            uses: rounds.map(|round| (round.base, round.seq)).collect(),
            bases: BTreeMap::from([(0, Leaves::default())]),
            ..Self::default()
        }
    }

    /// Keeps the leaves of a round, if a skipped one builds on them.
    pub(super) fn keep_base(&mut self, leaves: &Leaves) {
        self.bases
            .retain(|seq, _| self.uses.get(seq) > Some(&leaves.seq));
        if self.uses.contains_key(&leaves.seq) && self.bases.len() < BASES_MAX {
            self.bases.insert(leaves.seq, leaves.clone());
        }
    }

    /// Adds a skipped round. Its digest dates its facts, even if its base is lost.
    pub(super) fn add(
        &mut self,
        round: &Round,
        changes: &Changes,
        place: Arrival,
    ) -> Result<(), InvalidRound> {
        for change in &changes.leaves {
            // An empty leaf only stands in for a home that could not be read.
            if change.size > 0 {
                self.labels.entry(change.label).or_insert(round.seq);
            }
            let lacking = self.whole.get(&change.label).copied();
            for fact in change
                .facts
                .iter()
                .filter(|fact| !matches!(fact.kind, FactKind::Receipt { .. }))
            {
                self.arrivals
                    .entry((change.label, fact.encode()))
                    .or_insert(Arrival { lacking, ..place });
            }
        }
        let Some(mut leaves) = self.bases.get(&round.base).cloned() else {
            self.lost.insert(round.seq);
            return Ok(());
        };
        leaves.verify_next(round, changes)?;
        for (label, leaf) in &leaves.by_label {
            if !matches!(leaf.outcome, LeafOutcome::Stopped | LeafOutcome::Removed) {
                self.whole.insert(*label, place.round);
            }
        }
        self.keep_base(&leaves);
        Ok(())
    }

    /// Corrects the arrival of a fact in the lineage: a skipped round can have had it, or lacked it.
    pub(super) fn arrival(&self, label: Label, fact: &Fact, stated: Arrival) -> Arrival {
        let earlier = self
            .labels
            .get(&label)
            .and_then(|_| self.arrivals.get(&(label, fact.encode())));
        let found = earlier
            .copied()
            .filter(|one| Some(one.round) > stated.lacking)
            .unwrap_or(Arrival {
                lacking: self.whole.get(&label).copied(),
                ..stated
            });
        Arrival {
            lacking: found.lacking.max(stated.lacking),
            ..found
        }
    }
}
