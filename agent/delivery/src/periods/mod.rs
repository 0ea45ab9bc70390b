//! Compares the deliveries of a log with its promises.
//!
//! A delivery is due when the one before it reaches the promised age. It is late if it comes within half an interval after
//! that. Otherwise its period is missing, and the next one is due an interval later.

mod dating;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use cid::Cid;
use jiff::Timestamp;
use serde::Serialize;

pub use self::dating::{Dating, Doubt};
use crate::{
    Fingerprint, Promise, TenantLog,
    misdated::{CLOCK_SKEW_MS, LATER_MAX, Neighbours},
    rules::{Delivery, Promised},
};

/// Maximum number of missing periods in a row that get a line each.
const MISSING_LINES_MAX: u64 = 60;
/// Length of the period of a delivery without a promise.
const UNPROMISED_PERIOD_MS: u64 = 24 * 3_600_000;

/// The periods of all plans in a log.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    /// Periods of each plan, oldest first.
    pub periods: Vec<Period>,
    /// Promises that still hold.
    pub open: Vec<OpenPromise>,
}

impl Report {
    /// Leaves out the periods before a time.
    #[must_use]
    pub fn since(mut self, since: Option<Timestamp>) -> Self {
        self.periods.retain_mut(|period| {
            let (Some(since), Some(start)) = (since, period.delivered.or(period.due)) else {
                return true;
            };
            let Ok(before_ms @ 1..) = u64::try_from(since.duration_since(start).as_millis()) else {
                return true;
            };
            let skipped = before_ms.div_ceil(period.step_ms.max(1));
            period.count = period.count.saturating_sub(skipped);
            period.due = Some(time(
                start.as_millisecond().cast_unsigned() + skipped * period.step_ms,
            ));
            period.count > 0
        });
        self
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Period {
    pub plan: String,
    pub state: State,
    /// `None` for a delivery without a promise.
    pub due: Option<Timestamp>,
    /// Number of periods, which is 1 except after a long outage.
    pub count: u64,
    /// Time of the delivery in the operator's log.
    pub delivered: Option<Timestamp>,
    pub cid: Option<String>,
    /// Index of the entry.
    pub entry: Option<u64>,
    /// Time in the first receipt, by the clock of the subscriber.
    pub received: Option<Timestamp>,
    /// Subscriber that signed it.
    pub received_by: Option<Fingerprint>,
    pub time_by: TimeSource,
    /// Reason for which the rounds do not bear out the delivery. Then it is not confirmed, even with a receipt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubt: Option<Doubt>,
    #[serde(skip)]
    pub contents: Option<Cid>,
    /// Time between the missing periods that `count` joins.
    #[serde(skip)]
    pub step_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Delivered in time, with a receipt.
    Confirmed,
    /// Delivered in time, without a receipt or with a [`Doubt`].
    Unconfirmed,
    Late,
    Missing,
}

/// Party that shows that a delivery existed when it was due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum TimeSource {
    Operator,
    Receipt,
    Witness,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OpenPromise {
    pub plan: String,
    #[serde(flatten)]
    pub promise: Promise,
    /// Time at which the promise passes, or has passed, without another delivery.
    pub due: Timestamp,
}

/// Limits of what the reader of a log knows, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Default)]
pub struct Horizon {
    /// Time until which the log is complete. Later periods are not judged, because an old copy must accuse nobody.
    pub complete_ms: u64,
    /// Time at which a trusted witness had seen all entries.
    pub witnessed_ms: Option<u64>,
}

/// A promise between two entries.
#[derive(Clone, Copy)]
struct Running {
    promise: Promise,
    /// Time of the last delivery, or of the first promise.
    base_ms: u64,
    /// End of the first period that has no line yet.
    due_ms: u64,
    /// Time at which the promise passes.
    passes_ms: u64,
}

struct Timeline<'a> {
    history: &'a TenantLog,
    plan: &'a str,
    horizon: Horizon,
    dating: &'a dyn Fn(u64) -> Dating,
    running: Option<Running>,
    /// Stated time of the last delivery.
    previous_ms: Option<u64>,
    periods: &'a mut Vec<Period>,
}

#[must_use]
pub fn judge(history: &TenantLog, horizon: Horizon) -> Report {
    judge_dated(history, horizon, &|_| Dating::default())
}

/// Judges with outside evidence, which `dating` returns for the index of an entry.
#[must_use]
pub fn judge_dated(
    history: &TenantLog,
    horizon: Horizon,
    dating: &dyn Fn(u64) -> Dating,
) -> Report {
    let promised = history.promises.iter().map(|one| &one.plan);
    let plans = promised.chain(history.deliveries.iter().map(|one| &one.plan));
    let mut report = Report::default();
    for plan in BTreeSet::from_iter(plans) {
        let mut timeline = Timeline {
            history,
            plan,
            horizon,
            dating,
            running: None,
            previous_ms: None,
            periods: &mut report.periods,
        };
        let promises = history.promises.iter().filter(|one| one.plan == *plan);
        let mut promises = promises.peekable();
        let deliveries = Vec::from_iter(history.deliveries.iter().filter(|one| one.plan == *plan));
        for (position, limit_ms) in limits(&deliveries, horizon).into_iter().enumerate() {
            let delivery = deliveries[position];
            while let Some(promised) = promises.next_if(|one| one.seq < delivery.seq) {
                timeline.change(promised, &deliveries[position..]);
            }
            timeline.deliver(delivery, limit_ms, &deliveries[position + 1..]);
        }
        promises.for_each(|promised| timeline.change(promised, &[]));
        timeline.miss_before(horizon.complete_ms);
        report
            .open
            .extend(timeline.running.map(|running| OpenPromise {
                plan: plan.clone(),
                promise: running.promise,
                due: time(running.passes_ms),
            }));
    }
    report
}

/// Returns an upper bound for the time of each delivery: the earliest time of any later delivery, or of the end of the log.
fn limits(deliveries: &[&Delivery], horizon: Horizon) -> Vec<u64> {
    let end_ms = if horizon.complete_ms == 0 {
        u64::MAX
    } else {
        horizon.complete_ms
    };
    let mut limits = vec![end_ms; deliveries.len()];
    for next in (1..deliveries.len()).rev() {
        limits[next - 1] = limits[next].min(deliveries[next].time_ms);
    }
    limits
}

impl Running {
    /// Corrects the time of a delivery if both its receipt and the order of the log contradict it.
    fn corrected(&self, stated_ms: u64, received_ms: u64, limit_ms: u64) -> u64 {
        if received_ms < self.base_ms {
            stated_ms
        } else if stated_ms < self.base_ms {
            // The operator gains nothing: it could have stated this time.
            received_ms.min(self.due_ms)
        } else if stated_ms > limit_ms {
            stated_ms.min(received_ms)
        } else {
            stated_ms
        }
    }

    fn new(promise: Promise, base_ms: u64) -> Self {
        let due_ms = base_ms.saturating_add(promise.max_age_s * 1000);
        Self {
            promise,
            base_ms,
            due_ms,
            passes_ms: due_ms,
        }
    }
}

impl Timeline<'_> {
    /// Returns the time of an entry that no receipt dates.
    fn place(&self, stated_ms: u64, later: &[&Delivery]) -> u64 {
        // Without a horizon, a guess would only postpone the alarm of a subscriber.
        let Some(running) = self.running.filter(|_| self.horizon.complete_ms > 0) else {
            return stated_ms;
        };
        let neighbours = Neighbours {
            base_ms: running.base_ms,
            previous_ms: self.previous_ms,
            due_ms: running.due_ms,
            later_ms: later
                .iter()
                .take(LATER_MAX)
                .map(|one| one.time_ms)
                .collect(),
            end_ms: self.history.end_ms.max(self.horizon.complete_ms),
        };
        neighbours.place(stated_ms)
    }

    fn change(&mut self, promised: &Promised, later: &[&Delivery]) {
        let now_ms = self
            .place(promised.time_ms, later)
            .max((self.dating)(promised.seq).not_before_ms);
        let Some(old) = self.running else {
            self.running = promised.promise.map(|new| Running::new(new, now_ms));
            return;
        };
        self.running = match promised.promise {
            Some(new) if new == old.promise => Some(old),
            // No new promise excuses what was due before it.
            new if now_ms > old.passes_ms => {
                self.miss_before(now_ms);
                new.map(|new| Running {
                    passes_ms: old.passes_ms,
                    ..Running::new(new, now_ms)
                })
            }
            Some(new) if new.max_age_s >= old.promise.max_age_s => {
                Some(Running::new(new, old.base_ms))
            }
            // A shorter promise counts from its own time.
            Some(new) => Some(Running::new(new, now_ms))
                .filter(|new| new.due_ms < old.due_ms)
                .or(Some(Running {
                    promise: new,
                    ..old
                })),
            None => None,
        };
    }

    fn deliver(&mut self, delivery: &Delivery, limit_ms: u64, later: &[&Delivery]) {
        let receipt = delivery.receipts.iter().min_by_key(|one| one.time_ms);
        let dating = (self.dating)(delivery.seq);
        let placed_ms = match self.running.zip(receipt) {
            Some((running, receipt)) => {
                running.corrected(delivery.time_ms, receipt.time_ms, limit_ms)
            }
            None => self.place(delivery.time_ms, later),
        };
        let made_ms = placed_ms.max(dating.not_before_ms);
        self.previous_ms = Some(delivery.time_ms);
        let grace_ms = self.running.map_or(0, |one| one.promise.interval_s * 500);
        self.miss_before(made_ms.saturating_sub(grace_ms));
        let due_ms = self.running.map(|running| running.due_ms);
        let is_in_time = |time_ms: u64| due_ms.is_none_or(|due_ms| time_ms <= due_ms);
        let is_misdated = match receipt {
            Some(receipt) => {
                made_ms != delivery.time_ms
                    || made_ms.saturating_sub(receipt.time_ms) > CLOCK_SKEW_MS
            }
            None => {
                made_ms != delivery.time_ms || self.running.is_some_and(|one| made_ms < one.base_ms)
            }
        };
        let end_ms = due_ms.unwrap_or(made_ms.saturating_add(UNPROMISED_PERIOD_MS));
        let doubt = dating.doubt_after(end_ms.saturating_add(grace_ms));
        // A witness confirms no date that was still to come.
        let is_witnessed = due_ms
            .and(dating.witnessed_ms.or(self.horizon.witnessed_ms))
            .is_some_and(|seen_ms| {
                is_in_time(seen_ms) && made_ms.saturating_sub(seen_ms) <= CLOCK_SKEW_MS
            });
        // A reader of rounds has verified the cosignatures, but not the receipt.
        let is_received = receipt.is_some_and(|receipt| is_in_time(receipt.time_ms))
            && !(is_witnessed && dating.shown_ms.is_some());
        let signer = receipt.and_then(|receipt| {
            let mut subscribers = self.history.subscribers.iter().rev();
            subscribers.find(|one| one.node == receipt.node)
        });
        self.periods.push(Period {
            plan: self.plan.to_owned(),
            state: match receipt {
                _ if !is_in_time(made_ms) => State::Late,
                Some(_) if doubt.is_none() => State::Confirmed,
                _ => State::Unconfirmed,
            },
            due: due_ms.map(time),
            count: 1,
            step_ms: 0,
            delivered: Some(time(delivery.time_ms)),
            cid: Some(delivery.root.to_string()),
            entry: Some(delivery.seq),
            received: receipt.map(|receipt| time(receipt.time_ms)),
            received_by: signer.map(|signer| signer.fingerprint),
            time_by: if is_misdated || doubt.is_some() {
                TimeSource::Operator
            } else if is_received {
                TimeSource::Receipt
            } else if is_witnessed {
                TimeSource::Witness
            } else {
                TimeSource::Operator
            },
            doubt,
            contents: Some(delivery.contents),
        });
        self.running = (self.running).map(|old| Running::new(old.promise, made_ms));
    }

    /// Adds the periods that were due before a time.
    fn miss_before(&mut self, time_ms: u64) {
        let Some(running) = &mut self.running else {
            return;
        };
        let interval_ms = running.promise.interval_s * 1000;
        let missed = time_ms.saturating_sub(running.due_ms).div_ceil(interval_ms);
        let count = if missed > MISSING_LINES_MAX {
            missed
        } else {
            1
        };
        for _ in 0..missed / count {
            self.periods.push(Period {
                plan: self.plan.to_owned(),
                state: State::Missing,
                due: Some(time(running.due_ms)),
                count,
                step_ms: interval_ms,
                delivered: None,
                cid: None,
                entry: None,
                received: None,
                received_by: None,
                time_by: TimeSource::Operator,
                doubt: None,
                contents: None,
            });
            running.due_ms = (running.due_ms).saturating_add(count.saturating_mul(interval_ms));
        }
    }
}

/// Converts milliseconds since 1970 to whole seconds, or to the last one in the calendar.
#[must_use]
pub fn time(time_ms: u64) -> Timestamp {
    let seconds = (time_ms / 1000).cast_signed();
    Timestamp::from_second(seconds.min(Timestamp::MAX.as_second())).unwrap_or_default()
}
