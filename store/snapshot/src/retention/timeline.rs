//! Finds the snapshots whose dates cannot be right, and the gaps that a wrong clock may have caused.
//!
//! A home has no second clock. It only knows the order of its exports, and the usual time between them.

use std::fmt;

use jiff::{SignedDuration, Timestamp};

use crate::{catalog::ListedSnapshot, clock};

const DAY_S: i64 = 24 * 60 * 60;
/// A pause is a gap if it is this many times as long as the usual one, and longer than [`GAP_MIN_S`].
const GAP_FACTOR: i64 = 3;
const GAP_MIN_S: i64 = 7 * DAY_S;
/// Lower limit of a gap for the shortest `--keep-within`.
const SHORT_GAP_MIN_S: i64 = 60 * 60;
/// Shortest gap while the usual pause is unknown. A monthly export stays below it.
const FIRST_GAP_MIN_S: i64 = 45 * DAY_S;
/// Every longer pause is a gap, also after one like it.
const PAUSE_MAX_S: i64 = 2 * 366 * DAY_S;
/// A longer gap is more likely a wrong year than an outage.
const JUMP_MIN_S: i64 = 300 * DAY_S;
/// Number of earlier pauses from which the usual one follows.
const USUAL_PAUSES: usize = 5;
/// Times for which the rules forget nothing after a gap and after a jump.
const GAP_HOLD: SignedDuration = SignedDuration::from_hours(7 * 24);
const JUMP_HOLD: SignedDuration = SignedDuration::from_hours(90 * 24);

/// Reason to distrust the dates of the snapshots of some sources. The retention rules forget none of these snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockDoubt {
    /// The last good export has this date, which is later than the clock.
    Future(Timestamp),
    /// The last export has an earlier date than one before it.
    WentBack { from: Timestamp, to: Timestamp },
    /// There was no good export for much longer than usual. The doubt ends by itself at `until`.
    Gap {
        from: Timestamp,
        to: Timestamp,
        until: Timestamp,
    },
}

/// Dates of the snapshots of one group of sources.
#[derive(Debug)]
pub(super) struct Timeline {
    /// True for each snapshot whose date contradicts the order of the exports, or the clock.
    pub(super) is_misdated: Vec<bool>,
    /// End and length of each gap that nobody accepted, oldest first.
    pub(super) gaps: Vec<(Timestamp, SignedDuration)>,
    pub(super) doubt: Option<ClockDoubt>,
}

/// Good snapshot whose date fits those before it.
#[derive(Clone, Copy)]
struct Point {
    place: usize,
    time: Timestamp,
    pause_s: Option<i64>,
    is_after_gap: bool,
    is_accepted: bool,
}

impl ClockDoubt {
    /// Returns true if a wrong clock is more likely than an outage.
    #[must_use]
    pub fn is_serious(&self) -> bool {
        match self {
            Self::Future(_) | Self::WentBack { .. } => true,
            Self::Gap { from, to, .. } => to.duration_since(*from).as_secs() > JUMP_MIN_S,
        }
    }
}

impl Timeline {
    /// Examines snapshots of the same sources, oldest first and without copies. With a short `--keep-within` of `within_s`
    /// seconds, shorter gaps matter too.
    pub(super) fn of(snapshots: &[&ListedSnapshot], now: Timestamp, within_s: Option<i64>) -> Self {
        let mut is_misdated = vec![false; snapshots.len()];
        let (mut line, mut went_back) = (Vec::<Point>::new(), None);
        for (place, snapshot) in snapshots.iter().enumerate() {
            let Some(time) = snapshot.created() else {
                continue;
            };
            let earlier = line.partition_point(|point| !clock::is_ahead(point.time, time));
            let is_behind = earlier < line.len()
                && !(snapshot.is_good() && has_returned(&line, earlier, time, snapshots));
            went_back = (line.last())
                .filter(|_| is_behind && !snapshot.circumstances.is_time_accepted)
                .map(|last| (last.time, time));
            is_misdated[place] = is_behind || snapshot.circumstances.is_misdated;
            if is_misdated[place] || !snapshot.is_good() {
                continue;
            }
            for point in line.drain(earlier..) {
                is_misdated[point.place] = true;
            }
            let follows_misdated = line
                .last()
                .is_some_and(|last| is_misdated[last.place..place].contains(&true));
            line.push(Point::after(
                &line,
                place,
                time,
                snapshot,
                follows_misdated,
                within_s,
            ));
        }
        for (is_misdated, snapshot) in is_misdated.iter_mut().zip(snapshots) {
            *is_misdated |= (snapshot.created()).is_some_and(|time| clock::is_ahead(time, now));
        }
        let gaps = line
            .iter()
            .filter(|point| point.is_after_gap && !point.is_accepted);
        let gaps =
            gaps.filter_map(|point| Some((point.time, SignedDuration::from_secs(point.pause_s?))));
        let gaps: Vec<_> = gaps.collect();
        let future = line.last().filter(|last| clock::is_ahead(last.time, now));
        let doubt = (went_back.map(|(from, to)| ClockDoubt::WentBack { from, to }))
            .or(future.map(|last| ClockDoubt::Future(last.time)))
            .or_else(|| recent_gap(&gaps, now));
        Self {
            is_misdated,
            gaps,
            doubt,
        }
    }
}

impl Point {
    fn after(
        line: &[Self],
        place: usize,
        time: Timestamp,
        snapshot: &ListedSnapshot,
        follows_misdated: bool,
        within_s: Option<i64>,
    ) -> Self {
        let circumstances = &snapshot.circumstances;
        // Forgotten snapshots make the listed ones seem further apart than the exports were.
        let listed_s = line
            .last()
            .map(|last| time.duration_since(last.time).as_secs());
        let recorded_s = circumstances.pause_s.filter(|_| !follows_misdated);
        let pause_s = recorded_s.into_iter().chain(listed_s).min();
        let is_long = pause_s.is_some_and(|pause_s| pause_s > longest_pause_s(line, within_s));
        Self {
            place,
            time,
            pause_s,
            is_after_gap: is_long && !line.is_empty() && circumstances.is_compared,
            is_accepted: circumstances.is_time_accepted,
        }
    }
}

/// Returns the longest pause after these snapshots that is no gap.
fn longest_pause_s(line: &[Point], within_s: Option<i64>) -> i64 {
    let pauses = line
        .iter()
        .rev()
        .take(USUAL_PAUSES)
        .filter_map(|point| point.pause_s);
    let mut pauses: Vec<i64> = pauses.collect();
    let Some(&last) = pauses.first() else {
        return within_s.map_or(FIRST_GAP_MIN_S, |within_s| {
            within_s.clamp(SHORT_GAP_MIN_S, FIRST_GAP_MIN_S)
        });
    };
    pauses.sort_unstable();
    // The last pause lets a new schedule count at once, and the median keeps an extra export from changing the usual pause.
    let usual = last.max(pauses[pauses.len() / 2]);
    let shortest = within_s.map_or(GAP_MIN_S, |within_s| {
        (within_s / 2).clamp(SHORT_GAP_MIN_S, GAP_MIN_S)
    });
    usual
        .saturating_mul(GAP_FACTOR)
        .clamp(shortest, PAUSE_MAX_S)
}

/// Returns true if the snapshots from `line[first]` on were made while the clock was ahead, and `time` is right again.
fn has_returned(
    line: &[Point],
    first: usize,
    time: Timestamp,
    snapshots: &[&ListedSnapshot],
) -> bool {
    let (Some(before), after) = (line[..first].last(), &line[first]) else {
        return false;
    };
    let [before_ms, time_ms, after_ms] =
        [before.time, time, after.time].map(Timestamp::as_millisecond);
    match snapshots[after.place].circumstances.is_compared {
        true => after.is_after_gap,
        false => clock::has_returned(before_ms, time_ms, after_ms),
    }
}

/// Returns the gap that stops the rules for the longest time from now.
fn recent_gap(gaps: &[(Timestamp, SignedDuration)], now: Timestamp) -> Option<ClockDoubt> {
    let ends = gaps.iter().map(|&(to, length)| {
        let hold = match length.as_secs() > JUMP_MIN_S {
            true => JUMP_HOLD,
            false => GAP_HOLD,
        };
        (to.checked_add(hold).unwrap_or(Timestamp::MAX), to, length)
    });
    let (until, to, length) = ends.max().filter(|(until, ..)| now < *until)?;
    let from = to.checked_sub(length).unwrap_or(Timestamp::MIN);
    Some(ClockDoubt::Gap { from, to, until })
}

impl fmt::Display for ClockDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |time: &Timestamp| time.strftime("%Y-%m-%d %H:%M UTC").to_string();
        match self {
            Self::Future(time) => {
                write!(f, "the last export is dated in the future, {}", text(time))
            }
            Self::WentBack { from, to } => {
                write!(
                    f,
                    "the clock went back from {} to {} between exports",
                    text(from),
                    text(to)
                )
            }
            Self::Gap { from, to, .. } => write!(
                f,
                "there is no good export between {} and {}, or the clock jumped",
                text(from),
                text(to)
            ),
        }
    }
}
