//! Reads rounds and facts from logs that a home has verified.

use std::{collections::BTreeSet, ops::Range};

use protocol::log::{
    entry::{Action, UnverifiedEntry},
    keys::{Validity, origin_of},
};
use store::log::{BUNDLE_WIDTH, LogReader};
use tlog::LogError;

use crate::{
    DeliveryError,
    format::round::{Fact, FactKind, Label, Round, joined_log},
};

/// Number of entries that a search from the end reads first.
const STEP: u64 = 8;
/// Number of entries that a pass over all rounds reads at a time.
const BATCH: u64 = 4096;

/// Returns the label of a tenant's log in the log of rounds with an origin.
pub fn label(rounds: &str, log: &LogReader) -> Result<Label, DeliveryError> {
    let genesis = parse(0, &log.entry(0)?)?;
    Ok(Label::new(
        rounds,
        origin_of(&genesis.cid()).as_str(),
        genesis.fields_unverified().tenant,
    ))
}

pub fn facts(log: &LogReader, range: Range<u64>) -> Result<Vec<Fact>, DeliveryError> {
    pick(log, range, |entry| {
        Fact::of(&entry.cid(), entry.fields_unverified())
    })
}

/// Returns the rounds from an index on, without revoked ones.
pub fn rounds(log: &LogReader, from: u64) -> Result<Vec<Round>, DeliveryError> {
    rounds_in(log, from..log.head().size)
}

pub(super) fn rounds_in(log: &LogReader, range: Range<u64>) -> Result<Vec<Round>, DeliveryError> {
    let keys = tlog::key_history(log)?;
    pick(log, range, |entry| {
        Round::of(entry.fields_unverified())
            .filter(|round| keys.validity(round.seq) == Validity::Valid)
    })
}

/// Passes each round from an index on that is not revoked to `visit`, with few of them in memory.
pub(super) fn each_round(
    log: &LogReader,
    from: u64,
    mut visit: impl FnMut(&Round) -> Result<(), DeliveryError>,
) -> Result<(), DeliveryError> {
    let size = log.head().size;
    for first in (from..size).step_by(BATCH as usize) {
        rounds_in(log, first..size.min(first + BATCH))?
            .iter()
            .try_for_each(&mut visit)?;
    }
    Ok(())
}

/// Returns the indices of the [`lineage`] from an index on, ascending.
pub(super) fn lineage_from(log: &LogReader, from: u64) -> Result<Vec<u64>, DeliveryError> {
    let mut links = Vec::new();
    each_round(log, from, |round| {
        links.push((round.seq, round.base));
        Ok(())
    })?;
    links.reverse();
    links.dedup_by(|(seq, _), (_, base)| seq != base);
    Ok(links.into_iter().rev().map(|(seq, _)| seq).collect())
}

pub(super) fn revoked_rounds(log: &LogReader) -> Result<Vec<Round>, DeliveryError> {
    let keys = tlog::key_history(log)?;
    let size = log.head().size;
    if keys.revoked_of(size) == 0 {
        return Ok(Vec::new());
    }
    pick(log, 0..size, |entry| {
        Round::of(entry.fields_unverified())
            .filter(|round| keys.validity(round.seq) != Validity::Valid)
    })
}

/// Returns the last round and those on which it builds, oldest first. If a base is no round, the first one fails its check.
pub(super) fn lineage(rounds: &[Round]) -> Vec<&Round> {
    let mut found: Vec<&Round> = Vec::new();
    for round in rounds.iter().rev() {
        if found.last().is_none_or(|next| next.base == round.seq) {
            found.push(round);
        }
    }
    found.reverse();
    found
}

/// Returns the indices of the rounds outside of the [`lineage`].
pub(super) fn skipped(rounds: &[Round]) -> BTreeSet<u64> {
    let mut kept = lineage(rounds).into_iter().peekable();
    rounds
        .iter()
        .map(|round| round.seq)
        .filter(|seq| kept.next_if(|one| one.seq == *seq).is_none())
        .collect()
}

/// Returns the origins of the logs of rounds that a tenant's log names.
pub(super) fn joined(log: &LogReader) -> Result<Vec<String>, DeliveryError> {
    pick(log, 0..log.head().size, |entry| {
        let fields =
            Some(entry.fields_unverified()).filter(|one| one.action == Action::ROUND_JOIN)?;
        Some(joined_log(&fields.subject)?.name().to_owned())
    })
}

/// Returns the last round that is not revoked.
pub fn newest_round(log: &LogReader) -> Result<Option<Round>, DeliveryError> {
    newest_round_where(log, 0, |_| true)
}

pub(super) fn newest_round_where(
    log: &LogReader,
    from: u64,
    is_wanted: impl Fn(&Round) -> bool,
) -> Result<Option<Round>, DeliveryError> {
    let keys = tlog::key_history(log)?;
    pick_last(log, from..log.head().size, |entry| {
        Round::of(entry.fields_unverified())
            .filter(|round| keys.validity(round.seq) == Validity::Valid && is_wanted(round))
    })
}

/// Returns the index of the last delivery of a plan among the first `size` entries.
pub(super) fn last_delivery(
    log: &LogReader,
    wanted: &str,
    size: u64,
) -> Result<Option<u64>, DeliveryError> {
    pick_last(log, 0..size, |entry| {
        let fields = Some(entry.fields_unverified()).filter(|one| one.action == Action::DELIVER)?;
        let fact = Fact::of(&entry.cid(), fields)?;
        matches!(&fact.kind, FactKind::Delivery { plan, .. } if plan == wanted).then_some(fact.seq)
    })
}

fn pick_last<T>(
    log: &LogReader,
    mut range: Range<u64>,
    choose: impl Fn(&UnverifiedEntry) -> Option<T>,
) -> Result<Option<T>, DeliveryError> {
    let mut step = STEP;
    while !range.is_empty() {
        let first = range.end.saturating_sub(step).max(range.start);
        if let Some(found) = pick(log, first..range.end, &choose)?.pop() {
            return Ok(Some(found));
        }
        range.end = first;
        step = BUNDLE_WIDTH;
    }
    Ok(None)
}

fn pick<T>(
    log: &LogReader,
    range: Range<u64>,
    pick: impl Fn(&UnverifiedEntry) -> Option<T>,
) -> Result<Vec<T>, DeliveryError> {
    let mut picked = Vec::new();
    for first in range.clone().step_by(BUNDLE_WIDTH as usize) {
        for (index, bytes) in
            (first..).zip(log.entries(first..range.end.min(first + BUNDLE_WIDTH))?)
        {
            picked.extend(pick(&parse(index, &bytes)?));
        }
    }
    Ok(picked)
}

fn parse(index: u64, bytes: &[u8]) -> Result<UnverifiedEntry, LogError> {
    UnverifiedEntry::parse(bytes).map_err(|reason| LogError::Entry { index, reason })
}
