//! Short promises, and the times up to which the newest deliveries are current.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{InvalidRound, Label, Leaves, facts::PLAN_LEN_MAX};
use crate::format::entries::SECONDS_MAX;

/// The operator's word about the newest delivery of one plan that a leaf covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Freshness {
    /// Age that `current_ms` may reach.
    #[serde(rename = "max_age")]
    pub max_age_s: u64,
    /// The delivery has all that was committed before this time.
    #[serde(rename = "current")]
    pub current_ms: u64,
}

/// Freshness of one tenant, by the names of the plans.
pub type FreshPlans = BTreeMap<String, Freshness>;

/// Changes of the freshness of one plan in a round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FreshChange {
    /// Each leaf with the first value gets the second. So one time stands for all idle tenants.
    pub all: Option<(Freshness, Freshness)>,
    /// Values of single leaves, in the order of their labels. `None` ends the promise.
    pub each: Vec<(Label, Option<Freshness>)>,
}

impl Freshness {
    /// Returns the first time at which the promise is broken. Ages count in whole seconds.
    #[must_use]
    pub fn due_ms(&self) -> u64 {
        let age_ms = self.max_age_s.saturating_add(1).saturating_mul(1000);
        self.current_ms.saturating_add(age_ms)
    }

    fn is_valid(&self) -> bool {
        (1..=SECONDS_MAX).contains(&self.max_age_s)
    }
}

impl Leaves {
    /// Gives leaves a new freshness, and returns the changes that state it. Other leaves keep theirs.
    pub fn freshen(
        &mut self,
        wanted: &BTreeMap<Label, FreshPlans>,
    ) -> Result<BTreeMap<String, FreshChange>, InvalidRound> {
        let present = self.by_label.values().map(|leaf| &leaf.fresh);
        let plans = BTreeSet::from_iter(present.chain(wanted.values()).flat_map(BTreeMap::keys));
        let mut changes = BTreeMap::new();
        for plan in plans {
            let steps = self.by_label.iter().map(|(label, leaf)| Step {
                label: *label,
                old: leaf.fresh.get(plan).copied(),
                new: wanted.get(label).unwrap_or(&leaf.fresh).get(plan).copied(),
            });
            let change = FreshChange::of(&Vec::from_iter(steps));
            if change != FreshChange::default() {
                changes.insert(plan.clone(), change);
            }
        }
        self.apply_fresh(&changes)?;
        Ok(changes)
    }

    pub(super) fn apply_fresh(
        &mut self,
        changes: &BTreeMap<String, FreshChange>,
    ) -> Result<(), InvalidRound> {
        const INVALID: InvalidRound = InvalidRound("a malformed short promise");
        if changes.is_empty() {
            return Ok(());
        }
        for (plan, value) in self.by_label.values_mut().flat_map(|leaf| &mut leaf.fresh) {
            if let Some(change) = changes.get(plan) {
                *value = change.advance(*value);
            }
        }
        for (plan, change) in changes {
            if plan.len() > PLAN_LEN_MAX || !change.is_valid() {
                return Err(INVALID);
            }
            for (label, value) in &change.each {
                let leaf = self.by_label.get_mut(label).ok_or(INVALID)?;
                match value {
                    Some(value) => leaf.fresh.insert(plan.clone(), *value),
                    None => leaf.fresh.remove(plan),
                };
            }
        }
        Ok(())
    }
}

struct Step {
    label: Label,
    old: Option<Freshness>,
    new: Option<Freshness>,
}

impl FreshChange {
    /// Returns the change that names the fewest labels.
    fn of(steps: &[Step]) -> Self {
        let mut counts = BTreeMap::<_, usize>::new();
        for pair in steps.iter().filter_map(|step| step.old.zip(step.new)) {
            *counts.entry(pair).or_default() += 1;
        }
        let savings = counts.iter().map(|(&(old, new), count)| {
            let staying = counts.get(&(old, old)).copied().unwrap_or(0);
            (count.saturating_sub(staying), (old, new))
        });
        let mut change = Self {
            all: savings
                .max()
                .and_then(|(saved, pair)| (saved > 0).then_some(pair)),
            each: Vec::new(),
        };
        for step in steps {
            if step.old.map(|old| change.advance(old)) != step.new {
                change.each.push((step.label, step.new));
            }
        }
        change
    }

    fn advance(&self, value: Freshness) -> Freshness {
        self.all
            .filter(|(old, _)| *old == value)
            .map_or(value, |(_, new)| new)
    }

    fn is_valid(&self) -> bool {
        self.each.is_sorted_by(|a, b| a.0 < b.0)
            && self
                .each
                .iter()
                .filter_map(|one| one.1)
                .all(|one| one.is_valid())
            && self.all.is_none_or(|(_, new)| new.is_valid())
    }
}

/// Returns the end of a leaf.
pub(super) fn encode(plans: &FreshPlans) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (plan, value) in plans {
        let numbers = [value.max_age_s, value.current_ms, plan.len() as u64];
        bytes.extend_from_slice(numbers.map(u64::to_be_bytes).as_flattened());
        bytes.extend_from_slice(plan.as_bytes());
    }
    bytes
}

/// Reads the end of a leaf, up to the first bytes that are no record. A later version can add those.
#[must_use]
pub fn parse_fresh_plans(mut bytes: &[u8]) -> FreshPlans {
    let mut plans = FreshPlans::new();
    while let Some((plan, value, rest)) = parse_record(bytes) {
        plans.insert(plan.to_owned(), value);
        bytes = rest;
    }
    plans
}

fn parse_record(bytes: &[u8]) -> Option<(&str, Freshness, &[u8])> {
    let (numbers, rest) = bytes.split_at_checked(24)?;
    let [max_age_s, current_ms, len] = numbers
        .as_chunks()
        .0
        .first_chunk::<3>()?
        .map(u64::from_be_bytes);
    let (plan, rest) = rest.split_at_checked(usize::try_from(len).ok()?)?;
    let value = Some(Freshness {
        max_age_s,
        current_ms,
    })
    .filter(Freshness::is_valid)?;
    Some((str::from_utf8(plan).ok()?, value, rest))
}
