//! Continues an audit where the last one ended, so that a home verifies each round once.

use std::path::Path;

use cid::Cid;
use protocol::{
    block::sha256,
    log::tree::{self, Hash},
};
use serde::{Deserialize, Serialize};
use store::log::LogReader;
use tlog::excerpt;

use super::ledger::Ledger;
use crate::{DeliveryError, files, format::round::Round, rounds::reading};

/// Number that changes with the meaning of a ledger.
const VERSION: u8 = 1;
/// Number of new rounds for which the file is written again. A larger file waits for more.
const UNSAVED_MIN: usize = 64;
const SAVED_PER_UNSAVED: usize = 256;

/// Name of the file, in the home of the server or beside the copy of the log.
pub(super) const FILE: &str = "audit.cache";

#[derive(Debug, Default)]
pub(super) struct Progress {
    pub(super) ledger: Ledger,
    /// Rounds that are not revoked. Those from a file lack their hashes, unless they are lost.
    pub(super) rounds: Vec<Round>,
    mark: Mark,
    /// Number of rounds in the file.
    saved: usize,
}

/// Part of the log that was read.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Mark {
    size: u64,
    root: Hash,
    revoked: u64,
}

/// Index, date, base and promise of a round.
type Outline = [u64; 4];

impl Progress {
    /// Returns `None` if the file is missing or damaged, or if `has_changes` finds a round that was missing.
    pub(super) fn load(
        path: &Path,
        log: &LogReader,
        has_changes: impl Fn(&Round) -> bool,
    ) -> Option<Self> {
        let file = files::read(path).ok()??;
        let (_, bytes) = file
            .split_first_chunk()
            .filter(|(hash, bytes)| **hash == sha256(bytes))?;
        let (version, mark, outlines, ledger) = decode(bytes)?;
        let mut rounds = Vec::with_capacity(outlines.len());
        for [seq, time_ms, base, max_age_s] in outlines {
            rounds.push(if ledger.skipped.lost.contains(&seq) {
                let round = reading::rounds_in(log, seq..seq.checked_add(1)?)
                    .ok()?
                    .pop();
                round.filter(|one| !(ledger.missing.contains(&seq) && has_changes(one)))?
            } else {
                Round {
                    seq,
                    time_ms,
                    changes: Cid::default(),
                    root: Hash::default(),
                    base,
                    max_age_s,
                    labels: None,
                }
            });
        }
        (version == VERSION).then_some(Self {
            saved: rounds.len(),
            ledger,
            rounds,
            mark,
        })
    }

    /// Verifies the new rounds among the first `size` entries. Returns the first one whose needed changes `read` lacks.
    pub(super) fn advance(
        &mut self,
        log: &LogReader,
        size: u64,
        read: impl FnMut(&Round) -> Result<Option<Vec<u8>>, DeliveryError>,
    ) -> Result<Option<Round>, DeliveryError> {
        let mark = Mark {
            size,
            root: tree::root(size, |level, index| log.node(level, index))?,
            revoked: tlog::key_history(log)?.revoked_of(log.head().size),
        };
        if let Some(new) = self.continuation(log, &mark)? {
            self.rounds.extend(new);
        } else {
            *self = Self::default();
            self.rounds = reading::rounds_in(log, 0..size)?;
        }
        self.mark = mark;
        let result = self
            .ledger
            .advance(&self.rounds, read)
            .map(|missing| missing.copied());
        if matches!(result, Err(DeliveryError::FalseRound { .. })) {
            *self = Self::default();
        }
        result
    }

    /// Stores a complete ledger. An audit of nightly rounds is fast without that. A failure only costs time.
    pub(super) fn save(&mut self, path: &Path) {
        if self.rounds.len() < self.saved + UNSAVED_MIN.max(self.saved / SAVED_PER_UNSAVED)
            || self
                .ledger
                .tenants
                .values()
                .all(|track| track.short.is_empty())
        {
            return;
        }
        self.saved = self.rounds.len();
        let outlines: Vec<Outline> = self
            .rounds
            .iter()
            .map(|one| [one.seq, one.time_ms, one.base, one.max_age_s])
            .collect();
        let mut bytes = serde_ipld_dagcbor::to_vec(&(VERSION, self.mark, outlines, &self.ledger))
            .expect("plain structures serialize");
        let hash = sha256(&bytes);
        bytes.splice(..0, hash);
        if let Err(error) = files::write(path, &bytes) {
            tracing::info!(%error, "cannot keep the progress of the audit");
        }
    }

    /// Returns the new rounds, if they leave all that is known as it is.
    fn continuation(
        &self,
        log: &LogReader,
        now: &Mark,
    ) -> Result<Option<Vec<Round>>, DeliveryError> {
        let Mark {
            size,
            root,
            revoked,
        } = self.mark;
        if self.rounds.is_empty()
            || size > now.size
            || revoked != now.revoked
            || !excerpt::contains(log, size, &root)?
        {
            return Ok(None);
        }
        let new = reading::rounds_in(log, size..now.size)?;
        let bases = self.rounds.last().into_iter().chain(&new);
        let skips_none = bases.zip(&new).all(|(base, next)| next.base == base.seq);
        Ok(skips_none.then_some(new))
    }
}

/// Decodes an `audit.cache` without its checksum, and encodes it again. The fuzz target needs this.
#[must_use]
pub fn reencode_cache(bytes: &[u8]) -> Option<Vec<u8>> {
    serde_ipld_dagcbor::to_vec(&decode(bytes)?).ok()
}

fn decode(bytes: &[u8]) -> Option<(u8, Mark, Vec<Outline>, Ledger)> {
    serde_ipld_dagcbor::from_slice(bytes).ok()
}
