//! Shows that the audit has each tenant of the skipped and revoked rounds. Otherwise a claimed loss would drop one without a removal.
//!
//! The entry of a round commits to its labels. Those of a lost round lie between the labels of the rounds around it, so a search opens it.

use std::{
    collections::{BTreeSet, VecDeque},
    fmt,
};

use serde::Serialize;

use super::ledger::Ledger;
use crate::{
    format::round::{Label, Round, commit_labels},
    rounds::reading,
};

/// Maximum number of subsets that one search tries. These are all for 11 tenants that came or went.
const TRIALS_MAX: usize = 1 << 11;

/// Round that may have had a tenant which the audit lacks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Unaccounted {
    pub round: u64,
    /// Label of that tenant, unless the leaves are lost.
    pub label: Option<String>,
    /// True if the entry of the round denies that, which only its leaves could prove.
    pub is_denied: bool,
}

impl fmt::Display for Unaccounted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let round = self.round;
        if self.is_denied {
            return write!(
                f,
                "round {round} is lost or revoked, so only the operator says that it had no further tenant"
            );
        }
        match &self.label {
            Some(label) => write!(f, "round {round} had the tenant {label:.16}")?,
            None => write!(f, "round {round} may have had a tenant")?,
        }
        f.write_str(" that the later rounds lack, without a removal")
    }
}

/// Returns the findings in the order of their rounds. The ledger has all of `rounds`.
pub(super) fn unaccounted(
    ledger: &Ledger,
    rounds: &[Round],
    revoked: &[Round],
) -> Vec<Unaccounted> {
    let dropped = ledger
        .skipped
        .labels
        .iter()
        .filter(|(label, _)| !ledger.tenants.contains_key(label));
    let mut found = Vec::from_iter(dropped.map(|(label, round)| Unaccounted {
        round: *round,
        label: Some(label.to_string()),
        is_denied: false,
    }));
    let mut closed = Vec::from_iter(
        rounds
            .iter()
            .filter(|round| ledger.skipped.lost.contains(&round.seq))
            .chain(revoked),
    );
    closed.sort_by_key(|round| round.seq);
    let lineage = reading::lineage(rounds);
    let next_of = |round: &Round| {
        lineage
            .get(lineage.partition_point(|one| one.seq < round.seq))
            .map_or(u64::MAX, |next| next.seq)
    };
    for gap in closed.chunk_by(|a, b| next_of(a) == next_of(b)) {
        let position = rounds.partition_point(|round| round.seq < next_of(gap[0]));
        let mut ends = [position, position + 1].map(|end| ledger.hosted_before(end));
        let moved = ledger.moved_at(position);
        let mut open = &moved[..];
        for round in gap {
            if let Some(labels) = search(round, &ends, open) {
                ends[0] = labels;
            } else {
                // One failure decides the result, so further searches would only cost time.
                open = &[];
                found.push(Unaccounted {
                    round: round.seq,
                    label: None,
                    is_denied: false,
                });
            }
        }
    }
    found.sort();
    found
}

/// Returns the labels of a round, if they differ from one of `ends` only in a few of `open`.
fn search(round: &Round, ends: &[BTreeSet<Label>; 2], open: &[Label]) -> Option<BTreeSet<Label>> {
    let commitment = round.labels?;
    let mut queue = VecDeque::from([(BTreeSet::new(), 0)]);
    let mut left = TRIALS_MAX;
    while let Some((toggled, from)) = queue.pop_front() {
        let opens = |end: &&BTreeSet<Label>| {
            commit_labels(&round.root, end.symmetric_difference(&toggled)) == commitment
        };
        if let Some(end) = ends.iter().find(opens) {
            return Some(end ^ &toggled);
        }
        for (index, label) in open.iter().enumerate().skip(from).take(left) {
            let mut more = toggled.clone();
            more.insert(*label);
            queue.push_back((more, index + 1));
            left -= 1;
        }
    }
    None
}
