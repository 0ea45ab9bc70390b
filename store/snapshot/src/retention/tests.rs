//! Tables of rules and snapshots.

use jiff::ToSpan;
use protocol::{
    block::{raw_cid, sha256},
    capsule::Mode,
};

use super::*;
use crate::catalog::SnapshotRecord;

/// Lists snapshots in this order. Those with the same number are copies.
fn numbered(snapshots: impl IntoIterator<Item = (u64, SnapshotRecord)>) -> Vec<ListedSnapshot> {
    let snapshots = (0_u32..).zip(snapshots);
    let snapshots = snapshots.map(|(place, (number, record))| {
        let root = raw_cid(&sha256(&place.to_be_bytes()));
        ListedSnapshot::new(root, record, number)
    });
    snapshots.collect()
}

fn listed(snapshots: impl IntoIterator<Item = SnapshotRecord>) -> Vec<ListedSnapshot> {
    numbered((1..).zip(snapshots))
}

fn snapshot(created: &str, sources: &[&str]) -> SnapshotRecord {
    let owned = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect();
    SnapshotRecord {
        sources: owned(sources),
        source_ids: (sources.iter())
            .map(|source| SourceId::new(source.as_bytes()))
            .collect(),
        ..SnapshotRecord::new(created, Mode::Portable, 1)
    }
}

fn of(periods: &[(Period, u32)]) -> Rules {
    Rules {
        periods: periods.iter().copied().collect(),
        ..Rules::default()
    }
}

/// Returns the times of the snapshots that the rules keep.
fn kept<'a>(rules: &Rules, times: &[&'a str], zone: &TimeZone) -> Vec<&'a str> {
    let snapshots = listed(times.iter().map(|t| snapshot(t, &["a"])));
    let now = "2026-12-31T00:00:00Z".parse().expect("a time");
    let reasons = rules.apply(&snapshots, now, zone);
    let kept = times
        .iter()
        .zip(reasons)
        .filter(|(_, reasons)| !reasons.is_empty());
    kept.map(|(&time, _)| time).collect()
}

const DAYS: [&str; 8] = [
    "2026-11-28T03:00:00Z",
    "2026-11-30T03:00:00Z",
    "2026-12-01T03:00:00Z",
    "2026-12-01T03:40:00Z",
    "2026-12-01T21:00:00Z",
    "2026-12-05T03:00:00Z",
    "2026-12-06T03:00:00Z",
    "2026-12-07T03:00:00Z",
];

#[test]
fn keeps_the_newest_snapshot_of_each_period() {
    use Period::{Day, Hour, Month, Snapshot, Week, Year};
    for (rules, expected) in [
        (&[(Snapshot, 1)][..], &DAYS[7..]),
        (&[(Snapshot, 3)], &DAYS[5..]),
        (&[(Snapshot, 100)], &DAYS),
        (&[(Hour, 5)], &DAYS[3..]),
        (&[(Day, 4)], &DAYS[4..]),
        // The week of 2026-12-07 began on that day.
        (&[(Week, 2)], &DAYS[6..]),
        (&[(Month, 1)], &DAYS[7..]),
        (&[(Month, 2)], &[DAYS[1], DAYS[7]]),
        // There are fewer months and years than the rule keeps, so the oldest snapshot stays too.
        (&[(Month, 3)], &[DAYS[0], DAYS[1], DAYS[7]]),
        (&[(Year, 5)], &[DAYS[0], DAYS[7]]),
        (&[(Day, 2), (Month, 2)], &[DAYS[1], DAYS[6], DAYS[7]]),
        (&[(Day, 0)], &[]),
    ] {
        assert_eq!(
            kept(&of(rules), &DAYS, &TimeZone::UTC),
            expected,
            "{rules:?}"
        );
    }
}

#[test]
fn periods_begin_and_end_in_the_time_zone() {
    let berlin = TimeZone::get("Europe/Berlin").expect("a zone");
    let times = [
        "2026-12-01T22:30:00Z",
        "2026-12-01T23:30:00Z",
        "2026-12-02T12:00:00Z",
    ];
    let days = of(&[(Period::Day, 3)]);
    assert_eq!(
        kept(&days, &times, &TimeZone::UTC),
        [times[0], times[1], times[2]]
    );
    let days = of(&[(Period::Day, 1)]);
    assert_eq!(kept(&days, &times, &TimeZone::UTC), times[2..]);
    // In Berlin, the second one is of the same day as the third.
    let days = of(&[(Period::Day, 2)]);
    assert_eq!(kept(&days, &times, &TimeZone::UTC), times[1..]);
    assert_eq!(kept(&days, &times, &berlin), [times[0], times[2]]);
}

#[test]
fn an_hour_that_occurs_twice_counts_twice() {
    let berlin = TimeZone::get("Europe/Berlin").expect("a zone");
    // Summer time ended at 01:00 UTC, when 03:00 became 02:00.
    let times = [
        "2026-10-25T00:10:00Z",
        "2026-10-25T00:50:00Z",
        "2026-10-25T01:10:00Z",
    ];
    assert_eq!(kept(&of(&[(Period::Hour, 2)]), &times, &berlin), times[1..]);
    assert_eq!(kept(&of(&[(Period::Day, 1)]), &times, &berlin), times[2..]);
}

#[test]
fn a_wrong_clock_costs_no_snapshot() {
    let times = [
        "2026-12-01T00:00:00Z",
        "2099-01-01T00:00:00Z",
        "2026-12-02T00:00:00Z",
        "1970-01-01T00:00:00Z",
        "2026-12-03T00:00:00Z",
    ];
    let last = of(&[(Period::Snapshot, 1)]);
    assert_eq!(kept(&last, &times, &TimeZone::UTC), times[4..]);
    let days = of(&[(Period::Day, 5)]);
    assert_eq!(kept(&days, &times, &TimeZone::UTC), times);
    let within = Rules {
        within: Some(36.hours()),
        ..Rules::default()
    };
    // The time of the future does not make all others old, and that of the past does not make its own snapshot old. The first one
    // stays as the last before a wrong date.
    let longer = [&["2026-11-30T00:00:00Z"][..], &times].concat();
    assert_eq!(kept(&within, &longer, &TimeZone::UTC), times);
    let unreadable = ["yesterday", "2026-12-03T00:00:00Z"];
    assert_eq!(kept(&last, &unreadable, &TimeZone::UTC), unreadable);
}

#[test]
fn each_group_of_sources_follows_the_rules_separately() {
    let day =
        |day: u32, sources: &[&str]| snapshot(&format!("2026-12-{day:02}T03:00:00Z"), sources);
    let snapshots = [
        day(1, &["a"]),
        day(2, &["a", "b"]),
        day(3, &[]),
        day(4, &["a"]),
        day(5, &["b", "a"]),
    ];
    let snapshots = listed(snapshots);
    let reasons = of(&[(Period::Snapshot, 1)]).apply(&snapshots, Timestamp::MAX, &TimeZone::UTC);
    let last = || vec![Reason::Period("last 1".to_owned())];
    assert_eq!(
        reasons,
        [vec![], vec![], vec![Reason::UnknownSources], last(), last()]
    );
    assert_eq!(newest(&snapshots), [(4, "b")].into());
}

#[test]
fn sources_with_the_same_name_follow_the_rules_separately() {
    let of_path = |path: &str| SnapshotRecord {
        source_ids: vec![SourceId::new(path.as_bytes())],
        ..snapshot("2026-12-01T03:00:00Z", &["data"])
    };
    let unknown = SnapshotRecord {
        source_ids: Vec::new(),
        ..of_path("")
    };
    let snapshots = [
        unknown.clone(),
        of_path("/a/data"),
        of_path("/b/data"),
        of_path("/b/data"),
        unknown,
    ];
    let snapshots = listed(snapshots);
    let reasons = of(&[(Period::Snapshot, 1)]).apply(&snapshots, Timestamp::MAX, &TimeZone::UTC);
    let kept: Vec<_> = reasons.iter().map(|reasons| !reasons.is_empty()).collect();
    assert_eq!(kept, [true, true, false, true, true]);
    assert_eq!(newest(&snapshots), [(1, "data"), (3, "data")].into());
}

#[test]
fn copies_with_other_recipients_count_as_their_original() {
    let day = |number: u64| {
        let created = format!("2026-12-{number:02}T03:00:00Z");
        (number, snapshot(&created, &["a"]))
    };
    // The first and the last snapshot were copied after the last export.
    let snapshots = numbered([day(1), day(1), day(2), day(3), day(3)]);
    for (last, expected) in [
        (1, [false, false, false, true, true]),
        (2, [false, false, true, true, true]),
        (3, [true; 5]),
    ] {
        let rules = of(&[(Period::Snapshot, last)]);
        let reasons = rules.apply(&snapshots, Timestamp::MAX, &TimeZone::UTC);
        let kept: Vec<_> = reasons.iter().map(|reasons| !reasons.is_empty()).collect();
        assert_eq!(kept, expected, "{last}");
    }
    assert_eq!(newest(&snapshots), [(3, "a"), (4, "a")].into());
}

#[test]
fn snapshots_with_a_label_stay() {
    let day = |day: u32, tags: &[&str]| SnapshotRecord {
        tags: tags.iter().map(|&tag| tag.to_owned()).collect(),
        is_partial: false,
        ..snapshot(&format!("2026-12-{day:02}T03:00:00Z"), &["a"])
    };
    let snapshots = listed([day(1, &["audit", "x"]), day(2, &["y"]), day(3, &[])]);
    let rules = Rules {
        tags: ["audit".to_owned(), "z".to_owned()].into(),
        ..of(&[(Period::Snapshot, 1)])
    };
    let reasons = rules.apply(&snapshots, Timestamp::MAX, &TimeZone::UTC);
    assert_eq!(
        reasons,
        [
            vec![Reason::Tag("audit".to_owned())],
            vec![],
            vec![Reason::Period("last 1".to_owned())]
        ]
    );
}

#[test]
fn damaged_snapshots_do_not_count() {
    let day = |day: u32| snapshot(&format!("2026-12-{day:02}T03:00:00Z"), &["a"]);
    let kept = |rules: Rules, damaged: [bool; 4]| {
        let mut snapshots = listed((1..).map(day).take(4));
        for (snapshot, is_damaged) in snapshots.iter_mut().zip(damaged) {
            snapshot.is_damaged = is_damaged;
        }
        let reasons = rules.apply(&snapshots, Timestamp::MAX, &TimeZone::UTC);
        let newest: Vec<_> = newest(&snapshots).into_keys().collect();
        let kept = reasons.iter().map(|reasons| !reasons.is_empty());
        (kept.collect::<Vec<_>>(), newest)
    };
    let within = || Rules {
        within: Some(1.hour()),
        ..Rules::default()
    };
    for period in [Period::Snapshot, Period::Day, Period::Month] {
        let rules = || of(&[(period, 1)]);
        let last_damaged = kept(rules(), [false, false, false, true]);
        assert_eq!(last_damaged, (vec![false, false, true, true], vec![2, 3]));
        let old_damaged = kept(rules(), [false, true, false, false]);
        assert_eq!(old_damaged, (vec![false, false, false, true], vec![3]));
        assert_eq!(kept(rules(), [true; 4]), (vec![true; 4], vec![3]));
    }
    let last_damaged = kept(within(), [false, false, true, true]);
    assert_eq!(last_damaged, (vec![false, true, true, true], vec![1, 3]));
}

#[test]
fn each_kind_of_rule_makes_the_rules_not_empty() {
    assert!(Rules::default().is_empty());
    let within = Rules {
        within: Some(1.day()),
        ..Rules::default()
    };
    let tagged = Rules {
        tags: ["monthly".to_owned()].into(),
        ..Rules::default()
    };
    for rules in [of(&[(Period::Day, 1)]), within, tagged] {
        assert!(!rules.is_empty(), "{rules:?}");
    }
}

#[test]
fn reasons_name_their_period() {
    let snapshots = listed(DAYS[..2].iter().map(|time| snapshot(time, &["a"])));
    let now = "2026-12-31T00:00:00Z".parse().expect("a time");
    let reasons =
        of(&[(Period::Snapshot, 2), (Period::Month, 2)]).apply(&snapshots, now, &TimeZone::UTC);
    let texts: Vec<_> = reasons.iter().flatten().map(Reason::to_string).collect();
    assert_eq!(
        texts,
        ["last 2", "oldest monthly", "last 1", "month 2026-11"]
    );
}

#[test]
fn the_oldest_snapshot_that_stays_is_undamaged() {
    let mut snapshots = listed(DAYS[2..5].iter().map(|time| snapshot(time, &["a"])));
    snapshots[0].is_damaged = true;
    let now = "2026-12-31T00:00:00Z".parse().expect("a time");
    let reasons = of(&[(Period::Day, 7)]).apply(&snapshots, now, &TimeZone::UTC);
    assert_eq!(reasons[..2], [vec![], vec![Reason::Oldest(Period::Day)]]);
}

/// Exports at these hours of the clock, and applies the rules after each export. Returns the hours of the snapshots that are left, and
/// of the exports after which the rules had a doubt.
fn export_at(rules: &Rules, hours: impl IntoIterator<Item = i64>) -> (Vec<i64>, Vec<i64>) {
    let start: Timestamp = "2026-01-01T03:00:00Z".parse().expect("a time");
    let hour = |one: &ListedSnapshot| {
        one.created()
            .expect("a time")
            .duration_since(start)
            .as_hours()
    };
    let (mut left, mut doubted) = (Vec::<ListedSnapshot>::new(), Vec::new());
    for (number, at) in (1_u64..).zip(hours) {
        let now = start + at.hours();
        let root = raw_cid(&sha256(&number.to_be_bytes()));
        let mut new = ListedSnapshot::new(root, snapshot(&now.to_string(), &["a"]), number);
        new.circumstances.is_compared = true;
        new.circumstances.pause_s = left.last().map(|last| (at - hour(last)) * 3600);
        left.push(new);
        doubted.extend(rules.doubts(&left, now).first().map(|_| at));
        let mut reasons = rules.apply(&left, now, &TimeZone::UTC).into_iter();
        left.retain(|_| reasons.next().is_some_and(|reasons| !reasons.is_empty()));
    }
    (left.iter().map(hour).collect(), doubted)
}

fn within(span: Span) -> Rules {
    Rules {
        within: Some(span),
        ..Rules::default()
    }
}

#[test]
fn regular_exports_raise_no_doubt() {
    use Period::{Day, Month, Snapshot, Week, Year};
    let every = |hours: i64| (0..400).map(|number| number * hours).collect::<Vec<_>>();
    let weekdays = every(24)
        .into_iter()
        .filter(|hour| hour / 24 % 7 < 5)
        .collect();
    for hours in [every(1), every(24), every(7 * 24), every(31 * 24), weekdays] {
        for rules in [
            of(&[(Day, 1)]),
            of(&[(Snapshot, 2), (Month, 12)]),
            of(&[(Day, 7), (Week, 4), (Month, 6), (Year, 3)]),
            within(40.days()),
        ] {
            assert_eq!(
                export_at(&rules, hours.clone()).1,
                [0; 0],
                "{rules:?} {}",
                hours[1]
            );
        }
    }
}

#[test]
fn a_gap_stops_the_rules_for_a_week() {
    let hours = |days: &[i64]| days.iter().map(|day| day * 24).collect::<Vec<_>>();
    let days: Vec<i64> = (0..5).chain(30..38).collect();
    let (left, doubted) = export_at(&of(&[(Period::Day, 2)]), hours(&days));
    assert_eq!((left, doubted), (hours(&[36, 37]), hours(&days[5..12])));
    let (left, doubted) = export_at(&of(&[(Period::Snapshot, 2)]), hours(&days));
    assert_eq!((left, doubted), (hours(&[36, 37]), Vec::new()));
    // After that week, the snapshots from before the gap are still only as old as without it.
    let (left, _) = export_at(&within(9.days()), hours(&days));
    assert_eq!(left, hours(&days[2..]));
}

#[test]
fn short_gaps_matter_to_short_rules() {
    let hours = [0, 1, 2, 3, 20];
    assert_eq!(
        export_at(&within(6.hours()), hours),
        (hours.into(), vec![20])
    );
}

#[test]
fn snapshots_that_lack_data_do_not_count() {
    let day = |day: u32| snapshot(&format!("2026-12-{day:02}T03:00:00Z"), &["a"]);
    let mut snapshots = listed((1..6).map(day));
    for lacking in [2, 3] {
        snapshots[lacking].circumstances.lacks_data = true;
    }
    for period in [Period::Snapshot, Period::Day] {
        let reasons = of(&[(period, 2)]).apply(&snapshots, Timestamp::MAX, &TimeZone::UTC);
        let kept: Vec<_> = reasons.iter().map(|reasons| !reasons.is_empty()).collect();
        assert_eq!(kept, [false, true, true, true, true]);
    }
    assert_eq!(newest(&snapshots[..4]), [(1, "a"), (3, "a")].into());
}
