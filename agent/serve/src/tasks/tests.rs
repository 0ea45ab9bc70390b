//! Schedules on a simulated clock.

use super::*;
use crate::{database::Database, plans, time::DAY};

/// Runs `test` with plans in Paris that have existed since `start`.
fn simulate<T>(
    cron: &str,
    plans: usize,
    start: &str,
    test: impl FnOnce(Tables<'_>, Time) -> T,
) -> T {
    let directory = tempfile::tempdir().unwrap();
    let text: String = (0..plans)
        .map(|n| format!("p{n} = {{ schedule = '{cron}', time-zone = 'Europe/Paris' }}\n"))
        .collect();
    let tenant = Tenant {
        plans: plans::parse(&text).unwrap(),
        ..Tenant::default()
    };
    let start = format!("{start}T00:00:00Z").try_into().unwrap();
    Database::open(&directory.path().join("state"))
        .unwrap()
        .write(|tables| {
            synchronize(tables, &tenant, plans > 1, start)?;
            Ok(test(tables, start))
        })
        .unwrap()
}

/// Advances the clock, and returns the number of jobs, which end at once.
fn tick(tables: Tables<'_>, now: Time) -> usize {
    queue_due(tables, now).unwrap();
    tables
        .query("DELETE FROM jobs RETURNING json", &[])
        .unwrap()
        .len()
}

#[test]
fn daylight_saving_time_neither_drops_nor_repeats_a_run() {
    let runs = |cron, day| {
        simulate(cron, 1, day, |tables, start| {
            let minutes = (0..3 * DAY).step_by(60).map(|seconds| start + seconds);
            minutes
                .filter(|now| tick(tables, *now) > 0)
                .map(|now| now.to_string()[8..16].to_owned())
                .collect::<Vec<_>>()
        })
    };
    assert_eq!(
        runs("30 2 * * *", "2027-03-27"),
        ["27T01:30", "28T01:00", "29T00:30"]
    );
    assert_eq!(
        runs("30 2 * * *", "2027-10-30"),
        ["30T00:30", "31T00:30", "01T01:30"]
    );
    assert_eq!(runs("30 * * * *", "2027-03-27").len(), 72);
    assert_eq!(runs("30 * * * *", "2027-10-30").len(), 72);
}

#[test]
fn catches_up_with_one_run_and_never_overlaps() {
    simulate("30 * * * *", 1, "2027-01-01", |tables, start| {
        for (days, cause) in [(9, "the server was not running"), (10, "has not ended")] {
            assert_eq!(queue_due(tables, start + days * DAY).unwrap().len(), 1);
            assert!(
                Task::find(tables, "", "p0", start)
                    .unwrap()
                    .missed
                    .unwrap()
                    .failure
                    .error
                    .ends_with(cause)
            );
        }
        assert_eq!(
            [1, 2, 1800].map(|seconds| tick(tables, start + 10 * DAY + seconds)),
            [1, 0, 1]
        );
    });
}

#[test]
fn continues_after_the_clock_was_years_ahead() {
    simulate("30 * * * *", 1, "2027-01-01", |tables, start| {
        tick(tables, start + 999 * DAY);
        correct_clock(tables, start).unwrap();
        assert_eq!(tick(tables, start + 1800), 1);
    });
}

#[test]
fn spreads_runs_over_the_minute() {
    let starts: Vec<_> = simulate("30 * * * *", 300, "2027-01-01", |tables, start| {
        (1800..1860)
            .map(|second| tick(tables, start + second))
            .collect()
    });
    assert_eq!(starts.iter().sum::<usize>(), 300);
    assert!(starts.iter().all(|count| *count < 15), "{starts:?}");
}
