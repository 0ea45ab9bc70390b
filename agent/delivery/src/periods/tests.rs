use super::{State::*, *};
use crate::format::entries::Receipt;

const HOUR: u64 = 60 * 60 * 1000;

/// Returns a history with a nightly promise at hour 0. An event is an hour, with a delivery or with a new promise in hours.
fn history(events: &[(f64, Option<u64>)]) -> TenantLog {
    let mut history = TenantLog::default();
    for (seq, &(hour, hours)) in (0..).zip([&(0.0, Some(26))].into_iter().chain(events)) {
        let (time_ms, plan) = ((hour * HOUR as f64) as u64, "nightly".to_owned());
        let Some(hours) = hours else {
            history.deliveries.push(Delivery {
                is_frequent: false,
                is_forgotten: false,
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

fn periods(history: &TenantLog, until_hour: u64) -> Vec<Period> {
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
    for (stated, last, missing) in [(9000.0, 51, 0), (1.0, 51, 0), (9000.0, 75, 1), (1.0, 75, 1)] {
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
