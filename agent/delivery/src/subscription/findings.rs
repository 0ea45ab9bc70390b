//! Decides what is wrong with a subscription. Uses no files, sockets or clocks.

use super::{Mirror, Problem, Subscription};
use crate::{
    Finding, TenantLog,
    named::named,
    periods::{self, Horizon, OpenPromise, time},
};

/// Maximum time until the first sync of a node that knows no promise. [`SILENCE_MAX_MS`] applies between later syncs.
const FIRST_SYNC_MS: u64 = 26 * 3_600_000;
const SILENCE_MAX_MS: u64 = 8 * 24 * 3_600_000;

named! {
    /// Cause of a finding on a tenant's node.
    Trouble {
        Forked = "forked",
        Pending = "pending",
        WrongKeys = "wrong_keys",
        Overdue = "overdue",
        RoundsForked = "rounds_forked",
        FalseRound = "false_round",
        LiveCopy = "live_copy",
        Smaller = "smaller",
    }
}

/// All that a home knows about a subscription.
pub struct View<'a> {
    pub subscription: &'a Subscription,
    pub log: &'a TenantLog,
    pub is_forked: bool,
    /// Origin of a log of rounds with two histories.
    pub forked_rounds: Option<&'a str>,
    /// Words for the lost tables of the newest deliveries, and for their missing files until a consent.
    pub lacking: Option<String>,
    /// First problem of a live copy or of the command, other than a wait for lost data.
    pub failing_copy: Option<Problem>,
    /// First live copy that waits because data may be lost.
    pub waiting_copy: Option<Problem>,
}

/// Returns the findings, with the most important one first.
#[must_use]
pub fn findings(view: &View<'_>, now_ms: u64) -> Vec<Finding<Trouble>> {
    let subscription = view.subscription;
    let tenant = &subscription.tenant;
    let promises = subscription.promises(view.log);

    // Each of these causes keeps deliveries away, and so explains those after it.
    let stop = view.stop().or_else(|| view.lateness(&promises, now_ms));
    let stale = subscription.staleness(&promises, now_ms);
    let stale = stale.filter(|_| stop.is_none());
    let rounds = subscription.standing.finding(tenant, view.forked_rounds);
    let copy = view.failing_copy.as_ref();
    let copy = copy.map(|copy| copy.finding(Trouble::LiveCopy).with_command(&["sync"]));

    let all = [stop, rounds, stale, copy, view.loss()];
    let with_tenant = |finding| Finding {
        tenants: vec![tenant.clone()],
        ..finding
    };
    all.into_iter().flatten().map(with_tenant).collect()
}

impl Subscription {
    /// Returns the promises, each with the time at which it passes by the deliveries that have arrived.
    #[must_use]
    pub fn promises(&self, log: &TenantLog) -> Vec<OpenPromise> {
        // Only a delivery that is here keeps the promise, and no date of the operator makes it newer than its arrival.
        let mut arrived = log.clone();
        arrived.deliveries.retain_mut(|delivery| {
            let newest = self.arrivals.newest(&delivery.plan);
            let Some(newest) = newest.filter(|newest| delivery.seq <= newest.seq) else {
                return false;
            };
            delivery.time_ms = delivery.time_ms.min(newest.time_ms);
            for receipt in &mut delivery.receipts {
                receipt.time_ms = receipt.time_ms.min(newest.time_ms);
            }
            true
        });

        let mut promises = periods::judge(&arrived, Horizon::default()).open;
        for open in &mut promises {
            if self.arrivals.newest(&open.plan).is_none() {
                let first_ms = self.subscribed_ms + open.promise.max_age_s * 1000;
                open.due = open.due.max(time(first_ms));
            }
        }
        promises
    }

    /// Returns the index of the newest delivery of a plan, if the home lacks it.
    #[must_use]
    pub fn lacking(&self, log: &TenantLog, plan: &str) -> Option<u64> {
        let last = log.deliveries.iter().rfind(|one| one.plan == plan)?;
        (!self.arrivals.has_reached(last)).then_some(last.seq)
    }
}

impl Problem {
    fn finding(&self, cause: Trouble) -> Finding<Trouble> {
        Finding::new(cause, &self.what, &self.hint)
    }
}

impl View<'_> {
    fn stop(&self) -> Option<Finding<Trouble>> {
        let Subscription {
            tenant,
            fingerprint,
            ..
        } = self.subscription;
        if self.is_forked {
            let text = format!("the operator's log for {tenant} is forked");
            let hint = format!(
                "`souverain log fork` prints the proof; deliveries need a new log, and a ticket for it; then `souverain subscribe --cancel --name {fingerprint}` ends this alarm"
            );
            return Some(Finding::new(Trouble::Forked, text, hint).with_command(&["log", "fork"]));
        }
        if self.subscription.is_pending {
            let text = format!("the subscription to {tenant} is not confirmed yet");
            let hint = format!(
                "the operator runs `souverain tenant confirm {tenant} {fingerprint}`, or a subscribed node `souverain subscribe --confirm {fingerprint}`; then run `souverain sync`. With a key of the tenant, `souverain subscribe TICKET_FILE --identity FILE` with the same ticket is enough"
            );
            return Some(Finding::new(Trouble::Pending, text, hint));
        }

        let problem = self.subscription.key_problem()?;
        let is_wrong = self.subscription.keys.are_wrong();
        is_wrong.then(|| problem.finding(Trouble::WrongKeys))
    }

    /// Finds a promise that has passed. Blames the operator only if its log, as of a later time, has no further delivery.
    fn lateness(&self, promises: &[OpenPromise], now_ms: u64) -> Option<Finding<Trouble>> {
        let subscription = self.subscription;
        let earliest = promises.iter().min_by_key(|open| open.due);
        let Some(OpenPromise { plan, due, .. }) = earliest.filter(|open| open.due < time(now_ms))
        else {
            return self.silence(now_ms);
        };

        let of_plan = if promises.len() > 1 && !plan.is_empty() {
            format!(" of the plan {plan}")
        } else {
            String::new()
        };
        let has_asked = subscription.complete_ms(now_ms).map(time) > Some(*due);
        let (cause, hint) = match &subscription.error {
            _ if has_asked && subscription.lacking(self.log, plan).is_none() => (
                "the operator's log has none".to_owned(),
                "ask the operator; `souverain log deliveries` shows each period",
            ),
            None if !subscription.has_server() => {
                let places = subscription.mirrors.places.iter();
                let mirrors = places
                    .map(Mirror::to_string)
                    .collect::<Vec<_>>()
                    .join(" or ");
                (
                    format!("has not arrived from the mirror {mirrors}, which may be behind"),
                    "`souverain sync` asks again; if the service is gone, `souverain subscribe --cancel` ends the subscription, and its deliveries stay",
                )
            }
            error => (
                error
                    .iter()
                    .fold("has not arrived".to_owned(), |text, error| {
                        format!("{text}: {error}")
                    }),
                "`souverain sync` asks the server now; the deliveries in this home work without it",
            ),
        };

        let tenant = &subscription.tenant;
        let text = format!("a delivery{of_plan} for {tenant} was due at {due}, and {cause}");
        Some(Finding {
            plan: Some(plan.clone()),
            since: Some(*due),
            ..Finding::new(Trouble::Overdue, text, hint).with_command(&["sync"])
        })
    }

    /// Finds that a node without a promise has not synced for so long that it may have missed one.
    fn silence(&self, now_ms: u64) -> Option<Finding<Trouble>> {
        let subscription = self.subscription;
        let (since_ms, limit_ms) = match subscription.checked_ms {
            Some(checked_ms) => (checked_ms, SILENCE_MAX_MS),
            None => (subscription.subscribed_ms, FIRST_SYNC_MS),
        };
        if !self.log.promises.is_empty()
            || self.log.left.is_some()
            || subscription.arrivals.last().is_some()
            || now_ms.saturating_sub(since_ms) <= limit_ms
        {
            return None;
        }

        let text = format!(
            "no delivery for {} has arrived, and this home has not synced since {}",
            subscription.tenant,
            time(since_ms)
        );
        let hint = "`souverain sync` asks the server now; run it from a timer";
        Some(Finding {
            since: Some(time(since_ms + limit_ms)),
            ..Finding::new(Trouble::Overdue, text, hint).with_command(&["sync"])
        })
    }

    /// Finds data that the newest delivery lacks without an explanation, unless the tenant has accepted that.
    fn loss(&self) -> Option<Finding<Trouble>> {
        let subscription = self.subscription;
        let lacking = match &self.lacking {
            Some(lacking) => lacking,
            None if subscription.arrivals.is_smaller() || self.waiting_copy.is_some() => {
                "a source is gone, incomplete or much smaller"
            }
            None => return None,
        };

        let text = format!(
            "in the newest delivery for {}, {lacking}",
            subscription.tenant
        );
        let finding = match &self.waiting_copy {
            // Its hint says what the consent deletes.
            Some(copy) => Finding::new(
                Trouble::Smaller,
                format!("{}; {text}", copy.what),
                &copy.hint,
            ),
            None => Finding::new(
                Trouble::Smaller,
                text,
                "ask the operator; if nothing is lost, `souverain sync --accept-smaller` accepts that",
            ),
        };
        Some(finding.with_command(&["sync", "--accept-smaller"]))
    }
}
