//! Converts a subscription of release 0.2.0, which stored verdicts in place of the arrivals.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use serde::Deserialize;
use store::log::LogReader;

use super::Subscription;
use crate::{
    DeliveryError, Table, TenantLog, files,
    rules::{Arrival, Arrivals, Delivery, Gap, Part, Series, Sizes, Spared},
};

#[derive(Deserialize)]
pub(super) struct Former {
    received: BTreeMap<String, Received>,
    #[serde(default)]
    good: BTreeMap<String, u64>,
    #[serde(default)]
    accepted: BTreeMap<String, u64>,
    #[serde(default)]
    spared: Vec<Kept>,
    #[serde(default)]
    mirrors: Gaps,
}

#[derive(Deserialize)]
struct Received {
    seq: u64,
    time_ms: u64,
}

#[derive(Deserialize)]
struct Kept {
    plan: String,
    /// A source has the highest number of rows.
    table: Table,
    root: String,
    #[serde(default)]
    needs_consent: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Gaps {
    missed: BTreeSet<u64>,
    lost: BTreeSet<u64>,
    unaccepted: BTreeSet<u64>,
    sizes_after_gaps: BTreeMap<u64, Sizes>,
}

impl Former {
    pub(super) fn convert(
        &self,
        home: &Path,
        subscription: &Subscription,
    ) -> Result<Arrivals, DeliveryError> {
        let Some(log) = LogReader::open(&subscription.log_directory(home))? else {
            return Ok(Arrivals::default());
        };
        let has_list = |one: &Delivery| files::kept_path(home, &one.contents).exists();
        let is_needed =
            |one: &Delivery| self.gap(one).is_some() || self.names(one) || has_list(one);
        let (history, _) = TenantLog::skim(home, &log, is_needed)?;

        let mut arrivals = Arrivals::default();
        // The last arrival of each plan that only a gap after it would need.
        let mut spare = BTreeMap::new();
        for delivery in &history.deliveries {
            let plan = &delivery.plan;
            let series = arrivals.series_mut(plan);
            let has_arrived = self.received.get(plan).map(|one| one.seq) >= Some(delivery.seq);
            if let Some(gap) = self.gap(delivery) {
                series.gaps.insert(delivery.seq, gap);
                if let Some(before) = spare.remove(plan) {
                    self.add(before, series);
                }
            } else if has_arrived && self.names(delivery) {
                spare.remove(plan);
                self.add(delivery, series);
            } else if has_arrived && has_list(delivery) {
                spare.insert(plan, delivery);
            }
        }

        for (plan, series) in &mut arrivals.0 {
            series.accepted.extend(self.accepted.get(plan));
            series.verdict.good = self.good.get(plan).copied();
            series.verdict.last = series.arrivals.last().map(|one| one.seq);
        }
        Ok(arrivals)
    }

    fn gap(&self, delivery: &Delivery) -> Option<Gap> {
        if self.mirrors.missed.contains(&delivery.seq) {
            return Some(Gap::Open);
        }
        let is_lost = self.mirrors.lost.contains(&delivery.seq);
        is_lost.then_some(Gap::Closed)
    }

    fn names(&self, delivery: &Delivery) -> bool {
        let Delivery { seq, plan, .. } = delivery;
        let root = delivery.root.to_string();
        self.received.get(plan).is_some_and(|one| one.seq == *seq)
            || self.good.get(plan) == Some(seq)
            || self.mirrors.sizes_after_gaps.contains_key(seq)
            || self.spared.iter().any(|one| one.root == root)
    }

    fn add(&self, delivery: &Delivery, series: &mut Series) {
        let seq = delivery.seq;
        let root = delivery.root.to_string();
        let own = self.spared.iter();
        let own = own.filter(|one| one.root == root && one.plan == delivery.plan);
        let inherited: Vec<Spared> = own.map(|one| one.convert(seq)).collect();

        // All losses up to the last good delivery are inherited, or have ended.
        let is_settled = self.good.get(&delivery.plan) >= Some(&seq);
        let was_accepted = self.accepted.get(&delivery.plan) > Some(&seq);
        let sizes = self.mirrors.sizes_after_gaps.get(&seq);
        series.verdict.spared.extend_from_slice(&inherited);
        if !is_settled {
            series.verdict.lacking.insert(seq);
        }
        let arrival = Arrival {
            seq,
            root,
            time_ms: self.received[&delivery.plan].time_ms,
            sizes: sizes.cloned().unwrap_or_default(),
            has_omissions: !is_settled,
            is_accepted: was_accepted
                && inherited.is_empty()
                && !self.mirrors.unaccepted.contains(&seq),
            follows: series
                .arrivals
                .last()
                .map(|one| one.seq)
                .filter(|_| is_settled),
            inherited,
        };
        series.arrivals.push(arrival);
    }
}

impl Kept {
    fn convert(&self, seq: u64) -> Spared {
        Spared {
            seq,
            part: match self.table.rows {
                u64::MAX => Part::Source(self.table.name.clone()),
                _ => Part::Table(self.table.clone()),
            },
            needs_consent: self.needs_consent,
        }
    }
}
