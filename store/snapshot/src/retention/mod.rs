//! Retention rules: decides which snapshots to keep.
//!
//! The rules mean the same as in restic. Each `--keep-daily N` and so on keeps the newest snapshot of each of the last N
//! days that have any; other periods work the same way. A snapshot stays if at least one rule keeps it. Snapshots are
//! ordered as they were exported, not by their time, so that a wrong clock cannot make an old snapshot the newest one.
//! Copies of a snapshot with other recipients contain the same data, so they count as one snapshot and stay together.
//!
//! The rules are suspicious of their input:
//!
//! - A snapshot that is damaged or lacks data never replaces a good one. It stays as long as a rule would keep it, but does not
//!   count towards the number of snapshots that the rule keeps.
//! - A snapshot with a wrong date does not count either, and stays as long as the rules keep older ones.
//! - While there is a [`ClockDoubt`], the rules forget nothing. A gap that nobody accepted never makes a snapshot older.

#[cfg(test)]
mod tests;
mod timeline;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, mem,
};

use cid::Cid;
use jiff::{Span, Timestamp, Zoned, tz::TimeZone};

pub use self::timeline::ClockDoubt;
use self::timeline::Timeline;
use crate::catalog::{ListedSnapshot, SourceId};

/// Rules of `souverain forget`. Each group of snapshots with the same sources follows them separately. A snapshot whose
/// sources are unknown is a group of its own.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// Number of snapshots to keep for each kind of period.
    pub periods: BTreeMap<Period, u32>,
    /// Keeps all snapshots that are at most this much older than the newest one.
    pub within: Option<Span>,
    /// Keeps all snapshots that have one of these labels.
    pub tags: BTreeSet<String>,
    /// Applies the rules only to snapshots with this label, and keeps all others.
    pub only_tag: Option<String>,
}

/// Period of which one snapshot is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Period {
    /// Every snapshot has its own: keeps the last ones.
    Snapshot,
    Hour,
    Day,
    /// Week of ISO 8601, from Monday to Sunday.
    Week,
    Month,
    Year,
}

/// Reason to keep a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The newest snapshot of a period, such as `day 2026-12-17`.
    Period(String),
    /// The oldest snapshot, which is kept while a rule keeps fewer than its number.
    Oldest(Period),
    /// At most this much older than the newest snapshot.
    Within(String),
    /// The snapshot has this label.
    Tag(String),
    /// The time of the snapshot is unreadable, so no rule can apply.
    NoTime,
    /// The home does not know where the data of the snapshot comes from, for example because it was imported.
    UnknownSources,
    /// The rules apply only to snapshots with another label.
    OtherTag,
    /// The date of the snapshot is wrong, so it may be as young as those that the rules keep.
    Misdated,
    /// The last good snapshot before a misdated one that stays. Its date shows that the other one is wrong.
    BeforeMisdated,
    /// The rules would forget the snapshot, but the clock may be wrong.
    ClockDoubt,
}

/// Snapshots with the same sources.
struct Group<'a> {
    /// Positions of each snapshot and its copies in the list, oldest first.
    copies: Vec<Vec<usize>>,
    originals: Vec<&'a ListedSnapshot>,
}

impl Rules {
    /// Returns true if there are no rules.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.periods.is_empty() && self.within.is_none() && self.tags.is_empty()
    }

    /// Returns true if the rules apply to a snapshot.
    #[must_use]
    pub fn covers(&self, snapshot: &ListedSnapshot) -> bool {
        (self.only_tag.as_ref()).is_none_or(|tag| snapshot.record.tags.contains(tag))
    }

    /// Returns the reasons to keep each snapshot. If there are none, the rules forget it.
    ///
    /// `snapshots` are all those of the home, in the order of [`listed`](crate::catalog::listed).
    #[must_use]
    pub fn apply(
        &self,
        snapshots: &[ListedSnapshot],
        now: Timestamp,
        zone: &TimeZone,
    ) -> Vec<Vec<Reason>> {
        let mut reasons = vec![vec![Reason::UnknownSources]; snapshots.len()];
        for group in groups(snapshots) {
            let timeline = self.timeline(&group, now);
            let found = self.apply_to_group(&group, &timeline, now, zone);
            for (copies, mut found) in group.copies.iter().zip(found) {
                if found.is_empty() && timeline.doubt.is_some() {
                    found.push(Reason::ClockDoubt);
                }
                for &copy in copies {
                    reasons[copy].clone_from(&found);
                }
            }
        }
        reasons
    }

    /// Returns the doubts that keep the rules from forgetting snapshots, each with the newest snapshot that it concerns.
    #[must_use]
    pub fn doubts<'a>(
        &self,
        snapshots: &'a [ListedSnapshot],
        now: Timestamp,
    ) -> Vec<(&'a ListedSnapshot, ClockDoubt)> {
        let doubts = groups(snapshots).into_iter().filter_map(|group| {
            let newest = group.originals.iter().rfind(|one| self.covers(one))?;
            Some((*newest, self.timeline(&group, now).doubt?))
        });
        doubts.collect()
    }

    fn timeline(&self, group: &Group<'_>, now: Timestamp) -> Timeline {
        let within = self
            .within
            .map(|within| now.duration_since(earlier(now, within, &TimeZone::UTC)));
        let mut timeline =
            Timeline::of(&group.originals, now, within.map(|within| within.as_secs()));
        // An outage does not change what the other rules keep.
        let reads_dates = self.within.is_some()
            || self
                .periods
                .keys()
                .any(|period| *period != Period::Snapshot);
        timeline.doubt = timeline
            .doubt
            .filter(|doubt| reads_dates || doubt.is_serious());
        timeline
    }

    /// Returns the reasons to keep each snapshot of a group, whatever the doubt of its timeline.
    fn apply_to_group(
        &self,
        group: &Group<'_>,
        timeline: &Timeline,
        now: Timestamp,
        zone: &TimeZone,
    ) -> Vec<Vec<Reason>> {
        let snapshots = &group.originals;
        let counts = |place: &usize| {
            let snapshot = snapshots[*place];
            self.covers(snapshot) && snapshot.is_good() && !timeline.is_misdated[*place]
        };
        let oldest = (0..snapshots.len()).find(counts);
        let oldest = oldest.or(snapshots.iter().position(|one| self.covers(one)));
        let newest = (0..snapshots.len())
            .filter(counts)
            .filter_map(|place| snapshots[place].created())
            .max();
        let since = (self.within).map(|within| {
            (
                within,
                first_kept(newest.unwrap_or(now), within, timeline, zone),
            )
        });
        let mut slots = Slots::new(&self.periods);
        // Latest time at which the next snapshot in the loop can have been made.
        let mut limit = Timestamp::MAX;
        let mut is_before_misdated = false;
        let mut reasons = vec![Vec::new(); snapshots.len()];
        for (place, (snapshot, found)) in snapshots.iter().zip(&mut reasons).enumerate().rev() {
            if !self.covers(snapshot) {
                found.push(Reason::OtherTag);
                continue;
            }
            let kept = snapshot
                .record
                .tags
                .iter()
                .filter(|&tag| self.tags.contains(tag));
            found.extend(kept.cloned().map(Reason::Tag));
            let Some(time) = snapshot.created() else {
                found.push(Reason::NoTime);
                continue;
            };
            if timeline.is_misdated[place] {
                let is_young = slots.has_room() || since.is_some_and(|(_, since)| limit >= since);
                found.extend(is_young.then_some(Reason::Misdated));
                is_before_misdated |= !found.is_empty();
                continue;
            }
            limit = time;
            if let Some((within, _)) = since.filter(|(_, since)| time >= *since) {
                found.push(Reason::Within(format!("{within:#}")));
            }
            let time = time.to_zoned(zone.clone());
            found.extend(slots.offer(&time, Some(place) == oldest, snapshot.is_good()));
            if snapshot.is_good() && mem::take(&mut is_before_misdated) && found.is_empty() {
                found.push(Reason::BeforeMisdated);
            }
        }
        reasons
    }
}

/// Places that the rules for periods still have, from the newest snapshot to the oldest.
struct Slots {
    left: BTreeMap<Period, u32>,
    /// Names of the periods that have a good snapshot.
    filled: BTreeSet<String>,
    /// Number of good snapshots so far.
    good: usize,
}

impl Slots {
    fn new(periods: &BTreeMap<Period, u32>) -> Self {
        Self {
            left: periods.clone(),
            filled: BTreeSet::new(),
            good: 0,
        }
    }

    fn has_room(&self) -> bool {
        self.left.values().any(|left| *left > 0)
    }

    /// Returns the reasons to keep the next older snapshot. Only a good one takes a place.
    fn offer(&mut self, time: &Zoned, is_oldest: bool, is_good: bool) -> Vec<Reason> {
        let mut reasons = Vec::new();
        for (&period, left) in self.left.iter_mut().filter(|(_, left)| **left > 0) {
            let name = period.name(time, self.good + 1);
            if !self.filled.contains(&name) {
                reasons.push(Reason::Period(name.clone()));
            } else if is_oldest {
                reasons.push(Reason::Oldest(period));
            } else {
                continue;
            }
            if is_good {
                self.filled.insert(name);
                *left -= 1;
            }
        }
        self.good += usize::from(is_good);
        reasons
    }
}

/// Returns the groups of the snapshots whose sources are known.
fn groups(snapshots: &[ListedSnapshot]) -> Vec<Group<'_>> {
    let mut places: BTreeMap<BTreeSet<&SourceId>, Vec<usize>> = BTreeMap::new();
    for (place, snapshot) in snapshots.iter().enumerate() {
        places.entry(snapshot.sources()).or_default().push(place);
    }
    places.remove(&BTreeSet::new());
    let groups = places.into_values().map(|places| {
        let copies = places.chunk_by(|&a, &b| snapshots[a].has_same_data(&snapshots[b]));
        let copies: Vec<Vec<usize>> = copies.map(<[usize]>::to_vec).collect();
        let originals = copies.iter().map(|copies| &snapshots[copies[0]]).collect();
        Group { copies, originals }
    });
    groups.collect()
}

/// Returns the oldest time that `--keep-within` keeps. Gaps do not count as time that has passed.
fn first_kept(newest: Timestamp, within: Span, timeline: &Timeline, zone: &TimeZone) -> Timestamp {
    let mut since = earlier(newest, within, zone);
    for (end, length) in timeline.gaps.iter().rev() {
        if (since..=newest).contains(end) {
            since = since.checked_sub(*length).unwrap_or(Timestamp::MIN);
        }
    }
    since
}

/// Subtracts a span. One beyond the range of the calendar keeps everything.
fn earlier(time: Timestamp, span: Span, zone: &TimeZone) -> Timestamp {
    let earlier = time.to_zoned(zone.clone()).checked_sub(span.abs());
    earlier.map_or(Timestamp::MIN, |earlier| earlier.timestamp())
}

/// Returns the snapshots whose dates contradict the order of the exports, or the clock.
#[must_use]
pub fn misdated(snapshots: &[ListedSnapshot], now: Timestamp) -> BTreeSet<Cid> {
    let mut misdated = BTreeSet::new();
    for group in groups(snapshots) {
        let timeline = Timeline::of(&group.originals, now, None);
        let wrong = group
            .copies
            .iter()
            .zip(timeline.is_misdated)
            .filter(|(_, is_misdated)| *is_misdated);
        misdated.extend(
            wrong
                .flat_map(|(copies, _)| copies)
                .map(|&copy| snapshots[copy].root),
        );
    }
    misdated
}

/// Returns the positions of the snapshots that are the newest of a source, or its newest good one, each with the name
/// of such a source. All copies of such a snapshot are among them.
///
/// `snapshots` are in the order of [`listed`](crate::catalog::listed).
#[must_use]
pub fn newest(snapshots: &[ListedSnapshot]) -> BTreeMap<usize, &str> {
    let (mut latest, mut good) = (BTreeMap::new(), BTreeMap::new());
    let mut newest = BTreeMap::new();
    for (place, snapshot) in snapshots.iter().enumerate().rev() {
        let record = &snapshot.record;
        for (id, name) in record.source_ids.iter().zip(&record.sources) {
            let first = good.entry(id).or_insert(snapshot);
            if !first.is_good() && snapshot.is_good() {
                *first = snapshot;
            }
            let last = latest.entry(id).or_insert(snapshot);
            if first.has_same_data(snapshot) || last.has_same_data(snapshot) {
                newest.entry(place).or_insert(name.as_str());
            }
        }
    }
    newest
}

impl Period {
    /// Returns a name that differs between periods. `number` counts from the newest snapshot.
    fn name(self, time: &Zoned, number: usize) -> String {
        match self {
            Self::Snapshot => format!("last {number}"),
            // With the offset: when summer time ends, an hour occurs twice.
            Self::Hour => time.strftime("hour %Y-%m-%d %H:00 %:z").to_string(),
            Self::Day => time.strftime("day %Y-%m-%d").to_string(),
            Self::Week => time.strftime("week %G-W%V").to_string(),
            Self::Month => time.strftime("month %Y-%m").to_string(),
            Self::Year => time.strftime("year %Y").to_string(),
        }
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Snapshot => "last",
            Self::Hour => "hourly",
            Self::Day => "daily",
            Self::Week => "weekly",
            Self::Month => "monthly",
            Self::Year => "yearly",
        })
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Period(text) => f.write_str(text),
            Self::Oldest(period) => write!(f, "oldest {period}"),
            Self::Within(span) => write!(f, "within {span}"),
            Self::Tag(tag) => write!(f, "tag {tag}"),
            Self::NoTime => f.write_str("time unreadable"),
            Self::UnknownSources => f.write_str("unknown sources"),
            Self::OtherTag => f.write_str("other tag"),
            Self::Misdated => f.write_str("wrong date"),
            Self::BeforeMisdated => f.write_str("last before a wrong date"),
            Self::ClockDoubt => f.write_str("clock in doubt"),
        }
    }
}
