//! Weighs the date of each round against the other rounds and the witnesses.
//!
//! Any contradiction is enough to withhold a confirmation. Only a date without one can make a period missing, so a wrong
//! clock accuses nobody.

use std::collections::BTreeSet;

use jiff::Timestamp;
use protocol::log::policy::Policy;
use serde::{Deserialize, Serialize};
use tlog::WitnessedTimes;

use crate::{
    format::round::Round,
    misdated::CLOCK_SKEW_MS,
    periods::{Dating, Doubt, time},
};

/// Difference up to which the date of a round and the time of its witnesses agree.
const AGREEMENT_MS: u64 = 3_600_000;
/// Limit for dates, in the year 9892. It keeps sums of periods from overflowing.
pub(super) const TIME_MAX_MS: u64 = 250_000_000_000_000;

#[derive(Clone, Debug, Default, Serialize)]
pub struct RoundsSummary {
    pub rounds: u64,
    /// Rounds that a quorum has seen. `None` without a policy.
    pub witnessed: Option<u64>,
    /// True if the auditor has chosen the witnesses. Those of the operator confirm nothing.
    pub witnesses_trusted: bool,
    /// Date of the first round.
    pub since: Timestamp,
    /// Time until which the rounds are complete.
    pub until: Timestamp,
    /// Time at which the next round is due.
    pub due: Option<Timestamp>,
    pub irregular: Vec<Span>,
}

/// Consecutive rounds in one state, by the indices of their entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Span {
    pub state: RoundState,
    pub first: u64,
    pub last: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RoundState {
    /// The newest round does not build on it, and its own leaves are unknown.
    Lost,
    /// The round has a date before that of an earlier round, or of a cosignature that lacked it.
    DatedEarly,
    /// The round is dated after the time at which witnesses saw it.
    DatedAhead,
    WitnessedLate,
    NotWitnessed,
}

pub(super) struct Witnesses {
    pub(super) times: WitnessedTimes,
    pub(super) are_trusted: bool,
}

/// Rounds around a fact, by their positions among those that are not revoked.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Arrival {
    pub(super) round: usize,
    /// Round on which that one builds.
    pub(super) base: Option<usize>,
    /// Last round that had the whole log of the tenant without the fact.
    pub(super) lacking: Option<usize>,
}

#[derive(Debug)]
pub(super) struct Calendar {
    pub(super) summary: RoundsSummary,
    pub(super) complete_ms: u64,
    dates: Vec<RoundDate>,
}

#[derive(Clone, Copy, Debug, Default)]
struct RoundDate {
    seq: u64,
    time_ms: u64,
    /// Latest date up to this round that nothing contradicts.
    certain_ms: u64,
    /// Latest date up to this round that no witness refutes.
    claimed_ms: u64,
    /// See [`Dating`].
    shown_ms: u64,
    witnessed_ms: Option<u64>,
    doubt: Option<Doubt>,
}

impl Witnesses {
    /// Returns the policy that counts, and true if it is the auditor's. One without a witness is none.
    pub(super) fn policy<'a>(
        trusted: Option<&'a Policy>,
        stated: Option<&'a Policy>,
    ) -> Option<(&'a Policy, bool)> {
        [(trusted, true), (stated, false)]
            .into_iter()
            .find_map(|(policy, is_trusted)| {
                Some((
                    policy.filter(|one| !one.witnesses().is_empty())?,
                    is_trusted,
                ))
            })
    }
}

impl Calendar {
    pub(super) fn new(
        rounds: &[Round],
        lost: &BTreeSet<u64>,
        witnesses: Option<&Witnesses>,
    ) -> Self {
        let mut summary = RoundsSummary {
            rounds: rounds.len() as u64,
            witnessed: witnesses
                .map(|all| rounds.partition_point(|round| round.seq < all.times.size()) as u64),
            witnesses_trusted: witnesses.is_some_and(|all| all.are_trusted),
            since: time(rounds.first().map_or(0, |round| round.time_ms)),
            ..RoundsSummary::default()
        };
        let mut earliest = Vec::from_iter(rounds.iter().map(|round| round.time_ms));
        for next in (1..earliest.len()).rev() {
            earliest[next - 1] = earliest[next - 1].min(earliest[next]);
        }
        let mut dates = Vec::new();
        let mut date = RoundDate::default();
        for (round, earliest_ms) in rounds.iter().zip(earliest) {
            let (next, mut state) = date.next(round, earliest_ms, witnesses);
            dates.push(next);
            if lost.contains(&round.seq) {
                state = Some(RoundState::Lost);
            }
            match (state, summary.irregular.last_mut()) {
                (Some(state), Some(span)) if span.state == state && span.last == date.seq => {
                    span.last = round.seq
                }
                (Some(state), _) => summary.irregular.push(Span {
                    state,
                    first: round.seq,
                    last: round.seq,
                }),
                (None, _) => {}
            }
            date = next;
        }
        let complete_ms = date
            .certain_ms
            .max(date.time_ms.min(date.witnessed_ms.unwrap_or(u64::MAX)));
        let max_age_s = rounds.last().map_or(0, |round| round.max_age_s);
        summary.until = time(complete_ms);
        summary.due = (max_age_s > 0)
            .then(|| time(complete_ms.saturating_add(max_age_s.saturating_mul(1000))));
        Self {
            summary,
            complete_ms,
            dates,
        }
    }

    /// Returns the index and the date of the round at a position.
    pub(super) fn round(&self, position: usize) -> (u64, u64) {
        (self.dates[position].seq, self.dates[position].time_ms)
    }

    /// Returns a time that had come by the round at a position.
    pub(super) fn certain_ms(&self, position: usize) -> u64 {
        self.dates[position].certain_ms
    }

    /// Returns true if the round at a position is dated before an earlier one.
    pub(super) fn is_early(&self, position: usize) -> bool {
        self.dates[position].time_ms < self.dates[position].claimed_ms
    }

    pub(super) fn dating(&self, stated_ms: u64, arrival: Arrival) -> Dating {
        let own = &self.dates[arrival.round];
        let before = arrival.lacking.or(arrival.base);
        let doubt = if before
            .is_some_and(|position| stated_ms + CLOCK_SKEW_MS < self.dates[position].claimed_ms)
        {
            Some(Doubt::DatedEarly)
        } else if stated_ms > own.time_ms + AGREEMENT_MS {
            Some(Doubt::DatedAhead)
        } else {
            own.doubt
        };
        let lacked_ms = arrival
            .lacking
            .map_or(0, |position| self.certain_ms(position));
        Dating {
            witnessed_ms: own.witnessed_ms,
            not_before_ms: lacked_ms
                .saturating_sub(CLOCK_SKEW_MS)
                .max(stated_ms.min(own.certain_ms)),
            shown_ms: Some(own.shown_ms),
            first_round_ms: if arrival.round == 0 { own.time_ms } else { 0 },
            doubt,
        }
    }
}

impl RoundDate {
    /// Weighs the round after this one. `earliest_ms` is the least date from that round on.
    fn next(
        &self,
        round: &Round,
        earliest_ms: u64,
        witnesses: Option<&Witnesses>,
    ) -> (Self, Option<RoundState>) {
        let time_ms = round.time_ms.min(TIME_MAX_MS);
        let are_trusted = witnesses.is_some_and(|all| all.are_trusted);
        let seen_ms = witnesses.and_then(|all| all.times.seen_ms(round.seq));
        let lacked_ms = witnesses.and_then(|all| all.times.lacked_ms(round.seq));
        let is_agreed = seen_ms.is_some_and(|seen_ms| seen_ms.abs_diff(time_ms) <= AGREEMENT_MS);
        let is_ahead = !is_agreed && seen_ms.is_some_and(|seen_ms| seen_ms < time_ms);
        let is_early =
            time_ms + CLOCK_SKEW_MS < self.claimed_ms || Some(time_ms + AGREEMENT_MS) < lacked_ms;
        let (state, doubt) = if is_early {
            (Some(RoundState::DatedEarly), Some(Doubt::DatedEarly))
        } else if is_ahead {
            (Some(RoundState::DatedAhead), Some(Doubt::DatedAhead))
        } else if seen_ms.is_none() {
            (
                witnesses.map(|_| RoundState::NotWitnessed),
                are_trusted.then_some(Doubt::NotWitnessed),
            )
        } else {
            ((!is_agreed).then_some(RoundState::WitnessedLate), None)
        };
        // Witnesses that the operator has chosen confirm nothing, so their absence takes nothing away.
        let is_refuted = is_ahead && are_trusted;
        let witnessed_ms = seen_ms.filter(|_| are_trusted);
        let is_certain =
            is_agreed || (!is_refuted && time_ms <= earliest_ms.saturating_add(CLOCK_SKEW_MS));
        let date = Self {
            seq: round.seq,
            time_ms,
            certain_ms: self.certain_ms.max(if is_certain { time_ms } else { 0 }),
            claimed_ms: self.claimed_ms.max(if is_refuted { 0 } else { time_ms }),
            shown_ms: time_ms.max(witnessed_ms.unwrap_or(0)),
            witnessed_ms,
            doubt,
        };
        (date, state)
    }
}
