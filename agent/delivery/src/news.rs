//! Lets a server wait for a new entry or a new round, list the deliveries that it still has, and say which entries it may lack.

use std::path::{Path, PathBuf};

use snapshot::catalog;
use store::{Store, backing};
use system::Status;

use crate::{
    DeliveryError, files,
    format::wire::{ANSWER_FILL, Answer, Refusal, Sizes},
    pause::own_log,
    rounds::RoundLog,
    state::refill,
};

/// Maximum number of roots in an answer.
const KEPT_MAX: usize = ANSWER_FILL / 48;

/// Homes with the logs for which a subscriber waits.
#[derive(Clone)]
pub(crate) struct Watch {
    tenant: PathBuf,
    rounds: Option<PathBuf>,
}

impl Watch {
    pub(crate) fn of_entries(home: &Path) -> Self {
        Self {
            tenant: home.to_owned(),
            rounds: None,
        }
    }

    pub(crate) fn with_rounds(home: &Path) -> Self {
        // Trouble with rounds delays no delivery.
        let rounds = RoundLog::of_hosted(home).ok().flatten();
        Self {
            rounds: rounds.map(|log| log.path().to_owned()),
            ..Self::of_entries(home)
        }
    }

    /// Returns a value that changes with each checkpoint. This is so fast that a thread for it would cost more.
    pub(crate) fn stamp(&self) -> [Option<(u64, i64, i64)>; 2] {
        let of_checkpoint = |home: &Path| {
            let file = Status::of(tlog::paths::own_dir(home).join("checkpoint")).ok()?;
            Some((
                file.inode,
                file.changed.seconds,
                i64::from(file.changed.nanos),
            ))
        };
        let tenant = match backing::of(&self.tenant) {
            // A waiting subscriber keeps no home in the cache.
            Some(backing) => backing
                .revision(&self.tenant)
                .ok()
                .flatten()
                .map(|revision| (revision, 0, 0)),
            None => of_checkpoint(&self.tenant),
        };
        [tenant, self.rounds.as_deref().and_then(of_checkpoint)]
    }

    pub(crate) fn sizes(&self) -> Result<Sizes, DeliveryError> {
        // The files must be as new as the last stamp.
        files::refresh(&self.tenant)?;
        let rounds = self
            .rounds
            .as_ref()
            .and_then(|home| tlog::open_own(home).ok()?);
        Ok(Sizes {
            entries: tlog::open_own(&self.tenant)?.map_or(0, |log| log.head().size),
            rounds: rounds.map_or(0, |log| log.head().size),
        })
    }
}

/// Lists the snapshots of a hosted home. Refuses if the list would be incomplete, so that the node asks for each delivery.
pub(crate) fn kept(home: &Path) -> Result<Answer, DeliveryError> {
    if refill::is_needed(home) {
        return Err(Refusal::Gone.into());
    }
    let listed = catalog::listed(&Store::open_read(home, "deliver")?)?;
    if listed.len() > KEPT_MAX {
        return Err(Refusal::TooMany.into());
    }
    Ok(Answer::Kept(listed.iter().map(|one| one.root).collect()))
}

/// Names the next entry of a home if it or the log of rounds is paused. A node can then read mirrors that the server cannot.
pub(crate) fn awaited(home: &Path) -> Result<Answer, DeliveryError> {
    let rounds = RoundLog::of_hosted(home).ok().flatten();
    let lacks_rounds = rounds.is_some_and(|log| log.is_paused().unwrap_or(false));
    if !lacks_rounds && !tlog::hosted::is_paused(home)? {
        return Ok(Answer::Done);
    }
    Ok(Answer::Wanted(own_log(home)?.head().size))
}
