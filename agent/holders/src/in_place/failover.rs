//! Asks one holder after the other, and remembers those that failed.

use std::{
    error::Error,
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use bytes::Bytes;
use cid::Cid;
use snapshot::{blocks::BlocksError, progress::Progress, reading::error_chain};

use super::{Digest, Source, digest};

/// Time after a failure in which a holder is not asked again.
const FAILURE_PAUSE: Duration = Duration::from_secs(10);

/// Holder that a [`Reader`](super::Reader) uses.
#[derive(Debug)]
pub struct NamedSource {
    /// Name in messages. It contains no secret.
    pub name: String,
    pub source: Source,
    health: Mutex<Health>,
}

#[derive(Debug, Default)]
struct Health {
    /// Time and reason of the last failure.
    failure: Option<(Instant, String)>,
    /// First block that the holder lacked, or sent other bytes for.
    lacking: Option<Cid>,
    /// True if another holder had to stand in.
    was_replaced: bool,
}

impl NamedSource {
    #[must_use]
    pub fn new(name: String, source: Source) -> Self {
        Self {
            name,
            source,
            health: Mutex::default(),
        }
    }

    /// Returns true if the holder has lacked a block, or has sent other bytes for it.
    pub fn has_damage(&self) -> bool {
        self.health().lacking.is_some()
    }

    /// Returns the reason why another holder had to stand in since the last call.
    pub fn take_problem(&self) -> Option<String> {
        let (mut health, name) = (self.health(), &self.name);
        std::mem::take(&mut health.was_replaced).then_some(())?;
        Some(match &health.failure {
            Some((_, reason)) => format!("cannot read from {name}: {reason}"),
            None => format!(
                "{name} has no undamaged copy of the block {}",
                health.lacking?
            ),
        })
    }

    pub(super) fn fail(&self, error: &dyn Error) -> BlocksError {
        let reason = error_chain(error);
        self.health().failure = Some((Instant::now(), reason.clone()));
        BlocksError::Holder {
            holder: self.name.clone(),
            reason,
        }
    }

    /// Fails if the holder has just failed.
    pub(super) fn check(&self) -> Result<(), BlocksError> {
        match self.health().failure.clone() {
            Some((time, reason)) if time.elapsed() < FAILURE_PAUSE => Err(BlocksError::Holder {
                holder: self.name.clone(),
                reason,
            }),
            _ => Ok(()),
        }
    }

    fn health(&self) -> MutexGuard<'_, Health> {
        self.health.lock().expect("no panic while it is held")
    }
}

/// Returns the holders of some snapshots in the order of the user, but those with problems last.
pub(super) fn ranked<'a>(holders: &'a [NamedSource], roots: &[Cid]) -> Vec<&'a NamedSource> {
    let mut ranked = Vec::from_iter(
        holders
            .iter()
            .filter(|holder| holder.source.may_have(roots)),
    );
    ranked.sort_by_cached_key(|holder| {
        let health = holder.health();
        (
            health.failure.as_ref().map(|(time, _)| *time),
            health.lacking.is_some(),
        )
    });
    ranked
}

/// Returns the blocks that some holder has, and maybe others. A block only counts as missing if all holders have answered.
pub(super) fn fetch(
    holders: &[NamedSource],
    roots: &[Cid],
    cids: &[Cid],
    progress: &Progress,
) -> Result<Vec<(Digest, Bytes)>, BlocksError> {
    let (mut wanted, mut found, mut failure) = (cids.to_vec(), Vec::new(), None);
    let ranked = ranked(holders, roots);
    for (position, holder) in ranked.iter().enumerate() {
        let read = |()| {
            holder
                .source
                .read(roots, &wanted, progress)
                .map_err(|error| holder.fail(&*error))
        };
        match holder.check().and_then(read) {
            Ok(blocks) => found.extend(blocks),
            Err(error) => {
                failure.get_or_insert(error);
                continue;
            }
        }
        wanted.retain(|cid| found.iter().all(|(other, _)| *other != digest(cid)));
        let Some(lacking) = wanted.first() else {
            for earlier in &ranked[..position] {
                earlier.health().was_replaced = true;
            }
            return Ok(found);
        };
        holder.health().lacking.get_or_insert(*lacking);
    }
    failure.map_or(Ok(found), Err)
}
