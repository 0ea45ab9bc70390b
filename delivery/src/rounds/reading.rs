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
    format::round::{Fact, Label, Round, joined_log},
};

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
    let keys = tlog::key_history(log)?;
    pick(log, from..log.head().size, |entry| {
        Round::of(entry.fields_unverified())
            .filter(|round| keys.validity(round.seq) == Validity::Valid)
    })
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
    match rounds(log, log.head().size.saturating_sub(1))?.pop() {
        None => Ok(rounds(log, 0)?.pop()),
        last => Ok(last),
    }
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
