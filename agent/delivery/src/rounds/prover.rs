//! Proves to each tenant that its log is in the newest round.

use std::{
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};

use protocol::log::proof::UnverifiedProof;
use tlog::LogError;

use super::{RoundLog, reading};
use crate::{
    DeliveryError,
    format::{
        round::{LeafOutcome, LeafProof, Leaves, Map, Part},
        wire::{Answer, Refusal},
    },
    pause::own_log,
    roster::{Roster, pauses::roster_of},
};

/// Cache of the map of the newest round, for the requests of all tenants.
#[derive(Debug, Default)]
pub struct Prover {
    newest: Mutex<Option<Arc<Newest>>>,
}

#[derive(Debug)]
struct Newest {
    /// Checkpoint of the log of rounds when this was read, with its cosignatures.
    head: Vec<u8>,
    leaves: Leaves,
    map: Map,
    round: UnverifiedProof,
    /// True if the log has later rounds, whose leaves are lost.
    is_outdated: bool,
}

impl RoundLog {
    /// Returns the log of the server that hosts a home.
    pub fn of_hosted(home: &Path) -> Result<Option<Self>, DeliveryError> {
        // A shared state needs no query, whose failure would tell a node that the log is gone.
        let roster = Roster::sharing(home)
            .map(|(roster, _)| roster)
            .or_else(|| Some(roster_of(home)?.0));
        roster.map_or(Ok(None), |roster| Self::open(roster.home()))
    }

    /// Answers another holder of the log.
    pub fn answer(&self, request: &Part) -> Result<Part, DeliveryError> {
        if request.origin != self.origin() {
            return Err(Refusal::Gone.into());
        }
        self.replica()
            .answer_after(request, self.take_back(request)?)
    }
}

impl Prover {
    /// Returns the proof for a hosted home, or `None` if the newest round lacks it.
    pub fn prove(&self, log: &RoundLog, hosted: &Path) -> Result<Option<LeafProof>, DeliveryError> {
        let newest = self.newest(log)?;
        let label = reading::label(
            log.origin(),
            &tlog::open_own(hosted)?.ok_or(LogError::Empty)?,
        )?;
        Ok(newest
            .leaves
            .by_label
            .get(&label)
            .map(|leaf| LeafProof::new(&newest.round, leaf, &newest.map.path(&label))))
    }

    pub(crate) fn answer(&self, hosted: &Path, origin: &str) -> Result<Answer, DeliveryError> {
        let log = RoundLog::of_hosted(hosted)?
            .filter(|log| log.origin() == origin)
            .ok_or(Refusal::Gone)?;
        // Rounds go on while a tenant is stopped, and then lack the entries that its node returns.
        let label = reading::label(origin, &own_log(hosted)?)?;
        let newest = self.newest(&log)?;
        let outcome = newest.leaves.by_label.get(&label).map(|leaf| leaf.outcome);
        let is_stopped = outcome == Some(LeafOutcome::Stopped) || tlog::hosted::is_paused(hosted)?;
        Ok(Answer::Leaf {
            behind: log.is_paused()? || newest.is_outdated || is_stopped,
            proof: self.prove(&log, hosted)?.map(|proof| proof.encode().into()),
        })
    }

    fn newest(&self, log: &RoundLog) -> Result<Arc<Newest>, DeliveryError> {
        let mut slot = self.newest.lock().unwrap_or_else(PoisonError::into_inner);
        let reader = log.reader()?;
        let head = reader.head().note.clone();
        if let Some(newest) = slot.as_ref().filter(|newest| newest.head == head) {
            return Ok(newest.clone());
        }
        let leaves = log.leaves()?;
        let round = tlog::prove_entry(&log.reader()?, leaves.seq)
            .map_err(|_| DeliveryError::Damaged(log.path().to_owned()))?;
        let is_outdated =
            reading::newest_round(&reader)?.is_some_and(|round| round.seq > leaves.seq);
        Ok(slot
            .insert(Arc::new(Newest {
                head,
                map: Map::new(&leaves),
                leaves,
                round,
                is_outdated,
            }))
            .clone())
    }
}
