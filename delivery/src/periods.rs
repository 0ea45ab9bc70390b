//! Compares the deliveries of a log with its promises.
//!
//! A delivery is due when the one before it reaches the promised age. It is late if it comes within half an interval after
//! that. Otherwise its period is missing, and the next one is due an interval later.

use std::collections::BTreeSet;

use cid::Cid;
use jiff::Timestamp;
use serde::Serialize;

use crate::{
    Fingerprint, History, Promise,
    history::{Delivery, Promised},
    misdated::{CLOCK_SKEW_MS, LATER_MAX, Neighbours},
};

/// Maximum number of missing periods in a row that get a line each.
const MISSING_LINES_MAX: u64 = 60;

/// The periods of all plans in a log.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    /// Periods of each plan, oldest first.
    pub periods: Vec<Period>,
    /// Promises that still hold.
    pub open: Vec<OpenPromise>,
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
    #[serde(skip)]
    pub contents: Option<Cid>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Delivered in time, with a receipt.
    Confirmed,
    /// Delivered in time, without a receipt.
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
    history: &'a History,
    plan: &'a str,
    horizon: Horizon,
    running: Option<Running>,
    /// Stated time of the last delivery.
    previous_ms: Option<u64>,
    periods: &'a mut Vec<Period>,
}

#[must_use]
pub fn judge(history: &History, horizon: Horizon) -> Report {
    let promised = history.promises.iter().map(|one| &one.plan);
    let plans = promised.chain(history.deliveries.iter().map(|one| &one.plan));
    let mut report = Report::default();
    for plan in BTreeSet::from_iter(plans) {
        let mut timeline = Timeline {
            history,
            plan,
            horizon,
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
        let now_ms = self.place(promised.time_ms, later);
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
        let made_ms = match self.running.zip(receipt) {
            Some((running, receipt)) => {
                running.corrected(delivery.time_ms, receipt.time_ms, limit_ms)
            }
            None => self.place(delivery.time_ms, later),
        };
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
        let signer = receipt.and_then(|receipt| {
            let mut subscribers = self.history.subscribers.iter().rev();
            subscribers.find(|one| one.node == receipt.node)
        });
        self.periods.push(Period {
            plan: self.plan.to_owned(),
            state: match receipt {
                _ if !is_in_time(made_ms) => State::Late,
                Some(_) => State::Confirmed,
                None => State::Unconfirmed,
            },
            due: due_ms.map(time),
            count: 1,
            delivered: Some(time(delivery.time_ms)),
            cid: Some(delivery.root.to_string()),
            entry: Some(delivery.seq),
            received: receipt.map(|receipt| time(receipt.time_ms)),
            received_by: signer.map(|signer| signer.fingerprint),
            time_by: if is_misdated {
                TimeSource::Operator
            } else if receipt.is_some_and(|receipt| is_in_time(receipt.time_ms)) {
                TimeSource::Receipt
            } else if due_ms
                .and(self.horizon.witnessed_ms)
                .is_some_and(is_in_time)
            {
                TimeSource::Witness
            } else {
                TimeSource::Operator
            },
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
                delivered: None,
                cid: None,
                entry: None,
                received: None,
                received_by: None,
                time_by: TimeSource::Operator,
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

#[cfg(test)]
mod tests {
    use super::{State::*, *};
    use crate::format::entries::Receipt;

    const HOUR: u64 = 60 * 60 * 1000;

    /// Returns a history with a nightly promise at hour 0. An event is an hour, with a delivery or with a new promise in hours.
    fn history(events: &[(f64, Option<u64>)]) -> History {
        let mut history = History::default();
        for (seq, &(hour, hours)) in (0..).zip([&(0.0, Some(26))].into_iter().chain(events)) {
            let (time_ms, plan) = ((hour * HOUR as f64) as u64, "nightly".to_owned());
            let Some(hours) = hours else {
                history.deliveries.push(Delivery {
                    seq,
                    entry: Cid::default(),
                    time_ms,
                    session: [0; 16],
                    root: Cid::default(),
                    contents: Cid::default(),
                    plan,
                    receipts: Vec::new(),
                });
                continue;
            };
            let promise = (hours > 0).then(|| Promise {
                max_age_s: hours * 3600,
                interval_s: (hours - 2) * 3600,
            });
            history.promises.push(Promised {
                seq,
                time_ms,
                plan,
                promise,
            });
        }
        history
    }

    fn periods(history: &History, until_hour: u64) -> Vec<Period> {
        let horizon = Horizon {
            complete_ms: until_hour * HOUR,
            witnessed_ms: None,
        };
        judge(history, horizon).periods
    }

    #[test]
    fn judges_each_period() {
        let (ok, at) = (Unconfirmed, |hour| (hour, None));
        let cases: [(&[_], _, &[_]); 9] = [
            (&[at(3.0), at(27.0)], 53, &[ok, ok]),
            (&[at(3.0), at(27.0)], 54, &[ok, ok, Missing]),
            (&[at(3.0), at(33.0), at(51.0)], 51, &[ok, Late, ok]),
            (&[at(3.0), at(75.0)], 75, &[ok, Missing, Missing, ok]),
            // A longer promise counts at once, but excuses nothing that was due.
            (&[at(3.0), (9.0, Some(170)), at(171.0)], 171, &[ok, ok]),
            (
                &[at(3.0), (30.0, Some(170)), at(99.0)],
                99,
                &[ok, Missing, ok],
            ),
            (&[at(3.0), (20.0, Some(3)), at(22.0)], 22, &[ok, ok]),
            (&[at(3.0), (20.0, Some(26))], 30, &[ok, Missing]),
            (&[at(3.0), (4.0, Some(0))], 999, &[ok]),
        ];
        for (events, until_hour, expected) in cases {
            let periods = periods(&history(events), until_hour).into_iter();
            let states = Vec::from_iter(periods.map(|period| period.state));
            assert_eq!(states, expected, "{events:?}");
        }
    }

    #[test]
    fn misses_exactly_the_nights_without_a_run() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..200 {
            // Runs take up to an hour, and summer time moves them by another one.
            let runs = (0..100).filter(|night| *night == 0 || *night == 99 || random.u8(..9) > 0);
            let runs = Vec::from_iter(runs).into_iter().map(|night| {
                let start = f64::from(night * 24 + i32::from(night > 50));
                (start + random.f64(), None)
            });
            let runs = Vec::from_iter(runs);
            let periods = periods(&history(&runs), 100 * 24);
            let count = |state| periods.iter().filter(|one| one.state == state).count();
            assert_eq!((count(Missing), count(Late)), (100 - runs.len(), 0));
        }
    }

    #[test]
    fn only_a_receipt_in_time_confirms_the_time() {
        let mut history = history(&[(3.0, None), (27.0, None)]);
        for (delivery, hour) in history.deliveries.iter_mut().zip([4, 99]) {
            delivery.receipts.push(Receipt {
                node: String::new(),
                time_ms: hour * HOUR,
                signature: Vec::new(),
            });
        }
        let periods = periods(&history, 0).into_iter();
        assert_eq!(
            Vec::from_iter(periods.map(|period| (period.state, period.time_by))),
            [
                (Confirmed, TimeSource::Receipt),
                (Confirmed, TimeSource::Operator)
            ]
        );
    }

    #[test]
    fn receipt_corrects_a_wrong_clock_and_hides_no_gap() {
        for (stated, last, missing) in
            [(9000.0, 51, 0), (1.0, 51, 0), (9000.0, 75, 1), (1.0, 75, 1)]
        {
            let mut history = history(&[(3.0, None), (stated, None), (f64::from(last), None)]);
            history.deliveries[1].receipts.push(Receipt {
                node: String::new(),
                time_ms: 27 * HOUR,
                signature: Vec::new(),
            });
            let periods = periods(&history, 76);
            let broken = periods
                .iter()
                .filter(|one| matches!(one.state, Missing | Late));
            assert_eq!(broken.count(), missing, "{stated} {last}");
        }
    }

    #[test]
    fn order_corrects_a_wrong_clock_and_hides_no_gap() {
        let cases: [(&[u32], u64, usize); 13] = [
            (&[3, 9000, 51], 52, 0),
            (&[3, 9000, 75], 76, 1),
            (&[3, 9000, 9024, 75], 76, 0),
            (&[3, 99, 51, 75, 99], 100, 0),
            (&[3, 9000], 28, 0),
            (&[3, 9000, 4], 60, 2),
            (&[3, 27, 1, 75], 76, 0),
            (&[3, 27, 10, 75], 76, 0),
            (&[3, 27, 1, 99], 100, 1),
            (&[3, 27, 1], 52, 0),
            (&[3, 27, 1], 100, 1),
            (&[3, 27, 51, 1, 25, 123], 124, 0),
            (&[3, 75, 99, 123, 20, 171], 172, 2),
        ];
        for (hours, until_hour, expected) in cases {
            let events = Vec::from_iter(hours.iter().map(|hour| (f64::from(*hour), None)));
            let periods = periods(&history(&events), until_hour);
            let broken = periods.iter().filter(|one| one.state != Unconfirmed);
            assert_eq!(broken.count(), expected, "{hours:?}");
        }
        let promised = history(&[(3.0, None), (9000.0, Some(50)), (27.0, None)]);
        assert_eq!(periods(&promised, 28).len(), 2);
    }

    #[test]
    fn receipt_confirms_no_time_that_it_contradicts() {
        for (stated, source) in [
            (1.0, TimeSource::Operator),
            (26.0, TimeSource::Receipt),
            (27.01, TimeSource::Receipt),
            (28.0, TimeSource::Operator),
            (9000.0, TimeSource::Operator),
        ] {
            let mut history = history(&[(3.0, None), (stated, None)]);
            history.deliveries[1].receipts.push(Receipt {
                node: String::new(),
                time_ms: 27 * HOUR,
                signature: Vec::new(),
            });
            let period = &periods(&history, 30)[1];
            assert_eq!(
                (period.state, period.time_by),
                (Confirmed, source),
                "{stated}"
            );
        }
    }

    #[test]
    fn a_long_outage_is_one_line() {
        let periods = periods(&history(&[]), 1_000_000 * 24 + 26);
        assert_eq!((periods.len(), periods[0].count), (1, 1_000_000));
    }
}
