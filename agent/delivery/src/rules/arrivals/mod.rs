//! The deliveries that have reached a subscriber, and all that follows from them.
//!
//! A node stores what has arrived, what its sources have lacked, and what the tenant has accepted. The [`Verdict`] is
//! computed from these in the order of the log, so the order of arrival cannot matter.

mod compact;
mod judge;
mod next;
mod pins;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use self::{
    compact::NEAR_GAP_MAX,
    judge::{Inspector, Lack, Part, Question, Shortfall, Spared, Verdict},
    next::{Action, Offer, Source, next},
};
use super::Delivery;

/// Names of the sources of a delivery, with their sizes in bytes.
pub type Sizes = Vec<(String, u64)>;

/// Series by the names of their plans.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Arrivals(pub BTreeMap<String, Series>);

/// Deliveries of one plan, by the indexes of their entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Series {
    /// In the order of the log. [`Series::compact`] leaves out those on which no verdict depends.
    pub arrivals: Vec<Arrival>,
    pub gaps: BTreeMap<u64, Gap>,
    /// Newest delivery at each consent of the tenant.
    pub accepted: BTreeSet<u64>,
    /// Results of the comparisons that need the data, which the rules can forget.
    answers: Vec<(Question, bool)>,
    /// Follows from the other fields. With it, `status` and `forget` read no delivery.
    pub verdict: Verdict,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Arrival {
    pub seq: u64,
    pub root: String,
    /// Time of the arrival, by the clock of the tenant.
    pub time_ms: u64,
    /// Empty if the home has no key to the delivery.
    pub sizes: Sizes,
    /// True if the operator says that files or objects are missing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_omissions: bool,
    /// True if it was here at a consent, which covers no delivery that the tenant has not seen.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_accepted: bool,
    /// Earlier delivery of which it has lost nothing, according to a release that stored only verdicts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follows: Option<u64>,
    /// Losses for which such a release has kept it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inherited: Vec<Spared>,
}

/// Delivery that a node has asked for in vain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Gap {
    /// A source can still have it, so each sync asks again.
    Open,
    /// No source has it. The node asks again only if one lists it, or if there is a new source.
    Closed,
}

impl Arrivals {
    /// Returns the series of a plan, which is empty before its first delivery.
    pub fn series_mut(&mut self, plan: &str) -> &mut Series {
        self.0.entry(plan.to_owned()).or_default()
    }

    #[must_use]
    pub fn newest(&self, plan: &str) -> Option<&Arrival> {
        self.0.get(plan)?.arrivals.last()
    }

    /// Iterates over the plans of which a delivery has arrived, each with its newest one.
    pub fn all_newest(&self) -> impl Iterator<Item = (&str, &Arrival)> {
        let all = self.0.iter();
        all.filter_map(|(plan, series)| Some((plan.as_str(), series.arrivals.last()?)))
    }

    /// Returns the names of the plans of which a delivery has arrived.
    #[must_use]
    pub fn plans(&self) -> Vec<&str> {
        self.all_newest().map(|(plan, _)| plan).collect()
    }

    /// Returns the newest delivery of any plan.
    #[must_use]
    pub fn last(&self) -> Option<&Arrival> {
        let all = self.all_newest().map(|(_, arrival)| arrival);
        all.max_by_key(|arrival| arrival.seq)
    }

    /// Returns the index of the last delivery of a plan that has lost no data, or that the tenant has accepted.
    #[must_use]
    pub fn good(&self, plan: &str) -> Option<u64> {
        self.0.get(plan)?.verdict.good
    }

    /// Returns true if this delivery or a later one of its plan has arrived.
    #[must_use]
    pub fn has_reached(&self, delivery: &Delivery) -> bool {
        let newest = self.newest(&delivery.plan);
        newest.is_some_and(|newest| newest.seq >= delivery.seq)
    }

    /// Returns true if the newest delivery of any plan may lack data.
    #[must_use]
    pub fn is_smaller(&self) -> bool {
        self.0.values().any(Series::is_smaller)
    }

    /// Iterates over the losses for which a delivery stays until the tenant consents.
    pub fn losses(&self) -> impl Iterator<Item = &Spared> {
        self.0.values().flat_map(|series| series.verdict.losses())
    }

    /// Returns true if the tenant has accepted a later delivery of the same plan.
    #[must_use]
    pub fn has_accepted(&self, delivery: &Delivery) -> bool {
        let series = self.0.get(&delivery.plan);
        series.is_some_and(|series| series.accepted.last() > Some(&delivery.seq))
    }

    #[must_use]
    pub fn gap(&self, delivery: &Delivery) -> Option<Gap> {
        self.0.get(&delivery.plan)?.gaps.get(&delivery.seq).copied()
    }

    /// Iterates over the indexes of the open gaps.
    pub fn open_gaps(&self) -> impl Iterator<Item = u64> {
        let gaps = self.0.values().flat_map(|series| &series.gaps);
        gaps.filter_map(|(seq, gap)| (*gap == Gap::Open).then_some(*seq))
    }

    /// Records that no source has sent a delivery. One that the server has thinned was replaced, and leaves no closed gap.
    pub fn miss(&mut self, delivery: &Delivery, gap: Gap) {
        let series = self.series_mut(&delivery.plan);
        let has_arrived = series.arrival(delivery.seq).is_some();
        if has_arrived || (gap == Gap::Closed && delivery.is_thinned()) {
            series.gaps.remove(&delivery.seq);
        } else {
            series.gaps.insert(delivery.seq, gap);
        }
    }

    /// Opens the closed gaps, because there is a new source.
    pub fn reopen(&mut self) {
        for series in self.0.values_mut() {
            series.gaps.values_mut().for_each(|gap| *gap = Gap::Open);
        }
    }
}

impl Series {
    #[must_use]
    pub fn arrival(&self, seq: u64) -> Option<&Arrival> {
        self.arrivals.get(self.place(seq).ok()?)
    }

    /// Adds a delivery at its place in the log, and judges the series anew. An error changes nothing.
    pub fn add<I: Inspector>(
        &mut self,
        arrival: Arrival,
        inspector: &mut I,
    ) -> Result<(), I::Error> {
        let mut new = self.clone();
        new.gaps.remove(&arrival.seq);
        if let Err(place) = new.place(arrival.seq) {
            new.arrivals.insert(place, arrival);
        }

        new.judge(inspector)?;
        *self = new;
        Ok(())
    }

    /// Takes the newest delivery as good, and accepts all that it lacks of the earlier ones. An error changes nothing.
    ///
    /// `seen` is the series as the tenant knew it. If a gap was filled since, the consent does not cover what that has shown.
    pub fn accept<I: Inspector>(&mut self, seen: &Self, inspector: &mut I) -> Result<(), I::Error> {
        let is_late = |arrival: &Arrival| seen.gaps.contains_key(&arrival.seq);
        let mut unseen = BTreeSet::new();
        if self.arrivals.iter().any(is_late) {
            let late = self.arrivals.iter().filter(|arrival| is_late(arrival));
            unseen.extend(late.map(|arrival| arrival.seq));
            let losses = self.verdict.losses();
            let new = losses.filter(|loss| !seen.verdict.spared.contains(loss));
            unseen.extend(new.map(|loss| loss.seq));
        }

        let mut new = self.clone();
        for arrival in &mut new.arrivals {
            arrival.is_accepted |= !unseen.contains(&arrival.seq);
        }
        new.accepted.extend(self.verdict.last);
        new.verdict.spared.retain(|one| unseen.contains(&one.seq));

        new.judge(inspector)?;
        *self = new;
        Ok(())
    }

    /// Returns true if the newest delivery may lack data.
    #[must_use]
    pub fn is_smaller(&self) -> bool {
        self.verdict.good.is_some() && self.verdict.good < self.verdict.last
    }

    /// Iterates over the losses that wait for the tenant's consent, although the newest delivery is good.
    pub fn earlier_losses(&self) -> impl Iterator<Item = &Spared> {
        self.verdict.losses().filter(|_| !self.is_smaller())
    }

    /// Returns true if the tenant has accepted the loss of all that a delivery has, and the `later` one lacks.
    fn covers(&self, earlier: u64, later: u64) -> bool {
        let was_seen = self.arrival(earlier).is_some_and(|one| one.is_accepted);
        was_seen && self.accepted.last() >= Some(&later)
    }

    fn place(&self, seq: u64) -> Result<usize, usize> {
        self.arrivals.binary_search_by_key(&seq, |one| one.seq)
    }
}
