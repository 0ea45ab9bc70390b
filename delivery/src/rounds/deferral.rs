//! Lets a delivery to chosen tenants wait for the next full run. A round of its own would show everybody when a tenant orders one.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Serialize};
use tlog::now_ms;

use super::{RoundLog, reading};
use crate::{
    DeliveryError, Promise, files,
    format::round::{Leaf, LeafOutcome, Round},
};

/// Date of the round and promise of the last full run of each plan, if each tenant had its turn in it.
#[derive(Default, Serialize, Deserialize)]
struct FullRuns {
    plans: BTreeMap<String, (u64, Promise)>,
}

impl RoundLog {
    /// Notes the round of a run for all tenants. `promise` is `None` if the run has ended early.
    pub fn note_full_run(
        &self,
        plan: &str,
        promise: Option<Promise>,
        round: &Round,
    ) -> Result<(), DeliveryError> {
        let _lock = self.lock()?;
        let mut runs = self.full_runs();
        runs.plans.remove(plan);
        runs.plans
            .extend(promise.map(|promise| (plan.to_owned(), (round.time_ms, promise))));
        files::write_state(&self.full_runs_file(), &runs)
    }

    /// Returns true if auditors see the promise to these tenants as kept until the next full run of a plan.
    pub fn may_defer(
        &self,
        plan: &str,
        promise: Promise,
        tenants: &[String],
    ) -> Result<bool, DeliveryError> {
        let is_recent = |(time_ms, stated): &(u64, Promise)| {
            *stated == promise && is_within_interval(*time_ms, promise, now_ms())
        };
        if !self.full_runs().plans.get(plan).is_some_and(is_recent) || self.is_paused()? {
            return Ok(false);
        }
        let leaves = self.leaves()?;
        if reading::newest_round(&self.reader()?)?.is_none_or(|round| round.seq != leaves.seq) {
            return Ok(false);
        }
        let is_served = |leaf: &Leaf| match leaf.outcome {
            LeafOutcome::Delivered => true,
            LeafOutcome::Failed | LeafOutcome::Stopped | LeafOutcome::Removed => false,
            _ => leaf.summary.promises.is_empty(),
        };
        Ok(self
            .names()
            .iter()
            .filter(|(_, name)| tenants.contains(name))
            .filter_map(|(label, _)| leaves.by_label.get(label))
            .all(is_served))
    }

    /// Treats a damaged file as empty, so that nothing waits.
    fn full_runs(&self) -> FullRuns {
        files::read_state(&self.full_runs_file())
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    fn full_runs_file(&self) -> PathBuf {
        self.path().join("full-runs.json")
    }
}

/// Returns true if a time is after a round, and before the next full run.
pub(super) fn is_within_interval(round_ms: u64, promise: Promise, time_ms: u64) -> bool {
    time_ms
        .checked_sub(round_ms)
        .is_some_and(|age_ms| age_ms / 1000 < promise.interval_s)
}
