//! Judges the short promises, which only the rounds state. A time counts once its delivery has arrived.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use snapshot::clock::now_ms;

use super::{Subscription, Trouble};
use crate::{
    Finding,
    format::round::Freshness,
    periods::{OpenPromise, time},
};

/// Time without an agent after which a single `sync` shows that a timer has taken its place.
const AGENT_ABSENCE_MAX_MS: u64 = 24 * 3_600_000;
/// Time within which a running agent asks its mirrors again.
const MIRROR_POLL_MAX_MS: u64 = 60_000;

/// Short promise of a plan, as it stands in this home.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShortPromise {
    pub plan: String,
    pub max_age_s: u64,
    /// Time up to which the newest delivery in this home is current, if a round has stated one.
    pub current: Option<Timestamp>,
    /// Time at which the promise passes, or has passed.
    pub due: Timestamp,
    /// False if `due` fails nothing: the node has no agent and has not tried to sync since then, or its mirrors cannot tell.
    pub applies: bool,
}

/// Statement of a leaf about one plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub(crate) stated: Freshness,
    /// Index of the entry of the delivery.
    pub(crate) delivery: u64,
    /// Stated time by the clock of the node.
    pub(crate) local_ms: u64,
    /// Time of the round by the clock of the node, if that round itself shows the promise as broken.
    pub(crate) lapsed_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Claims {
    pub(crate) newest: Claim,
    /// Last claim whose delivery had arrived, or else the first. It counts while that of the newest is on its way.
    earlier: Claim,
}

impl Claims {
    /// Returns the time at which the newest promise passes for a claim, by the clock of the node.
    fn due(&self, claim: &Claim) -> Timestamp {
        let local = Freshness {
            current_ms: claim.local_ms,
            ..self.newest.stated
        };
        time(local.due_ms())
    }
}

impl Subscription {
    /// Notes an attempt to sync. A node without an agent judges its short promises as of the last one.
    pub fn record_attempt(&mut self, began_ms: u64, is_agent: bool) {
        let standing = &mut self.standing;
        standing.attempt_ms = (!standing.fresh.is_empty()).then_some(began_ms);
        standing.agent_ms = if is_agent {
            standing.attempt_ms
        } else {
            standing
                .agent_ms
                .filter(|last_ms| last_ms.abs_diff(began_ms) <= AGENT_ABSENCE_MAX_MS)
        };
    }

    /// Returns true if a short promise has passed since the last attempt. Another one shows who is late.
    #[must_use]
    pub fn has_unchecked_lapse(&self) -> bool {
        let mut dues = self.standing.fresh.values().map(|one| one.due(&one.newest));
        dues.any(|due| due <= time(now_ms()) && !self.has_tried_since(due, now_ms()))
    }

    /// Returns true if the last leaf speaks of a delivery after the first `size` entries.
    #[must_use]
    pub fn expects_delivery_after(&self, size: u64) -> bool {
        self.standing
            .fresh
            .values()
            .any(|one| one.newest.delivery >= size)
    }

    /// Returns the short promises of the plans whose promise in the log still holds, from their first arrival on.
    #[must_use]
    pub fn short_promises(&self, open: &[OpenPromise], now_ms: u64) -> Vec<ShortPromise> {
        let judged = open
            .iter()
            .filter(|one| self.arrivals.newest(&one.plan).is_some());
        let promises = judged.filter_map(|OpenPromise { plan, .. }| {
            let claims = self.standing.fresh.get(plan)?;
            let claim = self.counting(plan, claims);
            let due = claims.due(&claim);
            Some(ShortPromise {
                plan: plan.clone(),
                max_age_s: claims.newest.stated.max_age_s,
                current: self
                    .holds(plan, &claim)
                    .then(|| time(claim.stated.current_ms.min(claim.local_ms))),
                due,
                applies: (self.standing.agent_ms.is_some() || self.has_tried_since(due, now_ms))
                    && !self.may_be_idle(plan, &claims.newest, now_ms),
            })
        });
        promises.collect()
    }

    /// Returns the age that the short promise of a plan allows.
    pub(crate) fn short_promise_ms(&self, plan: &str) -> Option<u64> {
        let stated = self.standing.fresh.get(plan)?.newest.stated;
        Some(stated.max_age_s.saturating_mul(1000))
    }

    /// Adds the claim of a new leaf to the earlier ones.
    pub(crate) fn add_claim(&self, plan: &str, old: Option<&Claims>, mut newest: Claim) -> Claims {
        // A repeated time does not get younger, unless the clock of this node was ahead.
        if let Some(old) =
            old.filter(|old| old.newest.stated.current_ms == newest.stated.current_ms)
        {
            newest.local_ms = old.newest.local_ms.min(now_ms());
        }
        Claims {
            newest,
            earlier: old.map_or(newest, |old| self.counting(plan, old)),
        }
    }

    /// Says that a short promise has passed. Blames the operator only if its server, at a later time, had nothing newer.
    pub(super) fn staleness(&self, open: &[OpenPromise], now_ms: u64) -> Option<Finding<Trouble>> {
        let mut promises = self.short_promises(open, now_ms).into_iter();
        let ShortPromise {
            plan,
            max_age_s,
            due,
            ..
        } = promises.find(|one| one.applies && one.due <= time(now_ms))?;
        let what = format!(
            "since {due}, the copy for {} is older than the {max_age_s} seconds that the plan {plan} promises",
            self.tenant
        );
        let has_asked = self
            .standing
            .last
            .is_some_and(|sight| sight.time_ms <= now_ms && time(sight.time_ms) >= due);
        let has_all = self.holds(&plan, &self.standing.fresh.get(&plan)?.newest);
        let (cause, hint) = match &self.error {
            error if !self.has_server() => (
                error
                    .as_deref()
                    .unwrap_or("no later state has come from the mirrors"),
                "`souverain sync` asks them now; if the service is gone, `souverain subscribe --cancel` ends the subscription, and its deliveries stay",
            ),
            Some(error) => (
                error.as_str(),
                "`souverain sync` asks the server now; the deliveries in this home work without it",
            ),
            None if has_asked && has_all => (
                "the operator's rounds have no later state",
                "ask the operator; `souverain sync` checks its next round",
            ),
            None if self.has_tried_since(due, now_ms) => (
                "the server has answered, but has proven no later state, as after a restore",
                "ask the operator; `souverain sync` checks its next round",
            ),
            None => (
                "the operator's next round is late, or this home has not synced in time",
                "`souverain sync` asks the server now, and `souverain agent run` follows each round",
            ),
        };
        Some(Finding {
            plan: Some(plan),
            since: Some(due),
            ..Finding::new(Trouble::Overdue, format!("{what}: {cause}"), hint)
                .with_command(&["sync"])
        })
    }

    /// Returns true if the node has only mirrors, and they show no fault. The mirror of an idle tenant gets only one round a day.
    fn may_be_idle(&self, plan: &str, newest: &Claim, now_ms: u64) -> bool {
        let attempt_ms = self.standing.attempt_ms.unwrap_or(0);
        let is_recent = |time_ms: u64, at_ms: u64| {
            at_ms.saturating_sub(time_ms) / 1000 <= newest.stated.max_age_s
        };
        // An idle round can have ended an older lapse.
        let has_lapse = newest
            .lapsed_ms
            .is_some_and(|round_ms| is_recent(round_ms, attempt_ms));
        let has_stopped = self.standing.agent_ms.is_some()
            && !is_recent(attempt_ms.saturating_add(MIRROR_POLL_MAX_MS), now_ms);
        !self.has_server()
            && self.error.is_none()
            && self.holds(plan, newest)
            && !has_lapse
            && !has_stopped
    }

    fn has_tried_since(&self, due: Timestamp, now_ms: u64) -> bool {
        self.standing
            .attempt_ms
            .is_some_and(|attempt_ms| attempt_ms <= now_ms && time(attempt_ms) >= due)
    }

    fn counting(&self, plan: &str, claims: &Claims) -> Claim {
        if self.holds(plan, &claims.newest) {
            claims.newest
        } else {
            claims.earlier
        }
    }

    fn holds(&self, plan: &str, claim: &Claim) -> bool {
        self.arrivals
            .newest(plan)
            .is_some_and(|one| one.seq >= claim.delivery)
    }
}
