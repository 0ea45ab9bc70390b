//! The leaves that a round has changed. Only the operator and its auditors have this file.

use std::collections::BTreeMap;

use cid::Cid;
use protocol::log::tree::Hash;
use serde::{Deserialize, Serialize};

use super::{
    Fact, FreshChange, InvalidRound, Label, Leaf, LeafOutcome, Map, Round, commit_labels, encode,
};

/// Maximum size in bytes. The first round of a server has all earlier facts of its tenants.
pub const CHANGES_SIZE_MAX: usize = 1 << 30;

/// Maximum number of earlier logs that a round names.
pub const FORMER_MAX: usize = 16;

const VERSION: u64 = 1;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Changes {
    v: u64,
    /// Secret from which the salts of the leaves derive.
    #[serde(with = "serde_bytes")]
    pub seed: Hash,
    /// Changes in the order of their labels.
    pub leaves: Vec<Change>,
    /// First entries of the earlier logs of rounds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former: Vec<Cid>,
    /// Changes of short promises, by plan. They apply after `leaves`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fresh: BTreeMap<String, FreshChange>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    pub label: Label,
    pub size: u64,
    #[serde(with = "serde_bytes")]
    pub root: Hash,
    pub outcome: LeafOutcome,
    /// Facts of the entries that the last leaf did not cover.
    pub facts: Vec<Fact>,
    /// True if the log does not continue the last leaf, as after a forced restore. Then `facts` has all facts again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restarts: bool,
}

/// All leaves of one round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leaves {
    /// Index of the round, or 0 before the first.
    pub seq: u64,
    pub seed: Hash,
    #[serde(with = "crate::format::pairs")]
    pub by_label: BTreeMap<Label, Leaf>,
}

impl Changes {
    #[must_use]
    pub fn new(seed: Hash, mut leaves: Vec<Change>) -> Self {
        leaves.sort_by_key(|one| one.label);
        Self {
            v: VERSION,
            seed,
            leaves,
            former: Vec::new(),
            fresh: BTreeMap::new(),
        }
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    pub fn parse(bytes: &[u8]) -> Result<Self, InvalidRound> {
        if bytes.len() > CHANGES_SIZE_MAX {
            return Err(InvalidRound("more than 1 GiB of changes"));
        }
        let changes = serde_ipld_dagcbor::from_slice::<Self>(bytes).ok();
        changes
            .filter(|one| one.v == VERSION && one.former.len() <= FORMER_MAX)
            .ok_or(InvalidRound(
                "malformed changes, or those of a later version",
            ))
    }
}

impl Leaves {
    /// Applies the changes of a round, and checks its root. The caller has checked their digest.
    /// After an error, the leaves are those of no round.
    pub fn verify_next(&mut self, round: &Round, changes: &Changes) -> Result<(), InvalidRound> {
        if round.base != self.seq {
            return Err(InvalidRound("changes to another round"));
        }
        self.apply(round.seq, changes)?;
        if Map::new(self).root() != round.root {
            return Err(InvalidRound(
                "a root that lacks a tenant, or has other leaves than its changes say",
            ));
        }
        if self.max_age_s() != round.max_age_s {
            return Err(InvalidRound("another promise than its leaves"));
        }
        if round
            .labels
            .is_some_and(|stated| stated != commit_labels(&round.root, self.hosted()))
        {
            return Err(InvalidRound(
                "a commitment to other tenants than its leaves",
            ));
        }
        Ok(())
    }

    /// Applies the changes of the round with an index, without computing its root.
    pub fn apply(&mut self, seq: u64, changes: &Changes) -> Result<(), InvalidRound> {
        if !changes.leaves.is_sorted_by(|a, b| a.label < b.label) {
            return Err(InvalidRound(
                "two leaves for one tenant, or leaves out of order",
            ));
        }
        self.by_label
            .retain(|_, leaf| leaf.outcome != LeafOutcome::Removed);
        for change in &changes.leaves {
            change.apply(self.by_label.entry(change.label).or_default())?;
        }
        self.apply_fresh(&changes.fresh)?;
        self.seq = seq;
        self.seed = changes.seed;
        Ok(())
    }

    /// Returns the round that has these leaves.
    #[must_use]
    pub fn round(&self, base: u64, time_ms: u64, changes: Cid) -> Round {
        let root = Map::new(self).root();
        Round {
            seq: self.seq,
            time_ms,
            changes,
            root,
            base,
            max_age_s: self.max_age_s(),
            labels: Some(commit_labels(&root, self.hosted())),
        }
    }

    fn hosted(&self) -> impl Iterator<Item = &Label> {
        self.by_label
            .iter()
            .filter_map(|(label, leaf)| (leaf.outcome != LeafOutcome::Removed).then_some(label))
    }

    /// Returns the age in the strictest promise to any tenant, or 0.
    #[must_use]
    pub fn max_age_s(&self) -> u64 {
        let hosted = self
            .by_label
            .values()
            .filter(|leaf| leaf.outcome != LeafOutcome::Removed);
        hosted
            .filter_map(|leaf| leaf.summary.max_age_s())
            .min()
            .unwrap_or(0)
    }
}

impl Change {
    fn apply(&self, leaf: &mut Leaf) -> Result<(), InvalidRound> {
        if self.restarts {
            *leaf = Leaf::default();
        }
        if self.size < leaf.size || (self.size == leaf.size && self.root != leaf.root) {
            return Err(InvalidRound("a log of a tenant that went back"));
        }
        let new = leaf.size..self.size;
        if !self.facts.is_sorted_by(|a, b| a.seq < b.seq)
            || self.facts.iter().any(|fact| !new.contains(&fact.seq))
        {
            return Err(InvalidRound("facts outside of the new entries of a tenant"));
        }
        for fact in &self.facts {
            leaf.summary.add(fact);
        }
        leaf.size = self.size;
        leaf.root = self.root;
        leaf.outcome = self.outcome;
        Ok(())
    }
}
