//! Restores streams while they are pulled.

use std::{sync::atomic::Ordering, thread};

use holders::{
    pull::PullReport,
    puller::{Puller, PullerError, pull_streams},
};
use snapshot::{
    blocks::{Arriving, BlocksError, arrivals::Arrivals},
    import::{ImportError, SourceReport},
    progress::Progress,
    source::SourceError,
};
use store::Store;

use crate::{
    ErrorCode,
    erasures::Erased,
    error::advice::{Advice, Explain},
    restore::{Checked, Sequence},
};

/// Error of a migration.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MigrateError {
    #[error(transparent)]
    Pull(#[from] PullerError),
    #[error(transparent)]
    Import(#[from] ImportError),
    #[error(transparent)]
    ReadBack(#[from] SourceError),
    #[error(transparent)]
    Blocks(#[from] BlocksError),
}

impl Explain for MigrateError {
    fn advice(&self) -> Advice {
        match self {
            Self::Pull(cause) => cause.advice(),
            Self::Import(cause) => cause.advice(),
            Self::ReadBack(cause) => cause.advice(),
            Self::Blocks(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Pull(cause) => cause.code(),
            Self::Import(cause) => cause.code(),
            Self::ReadBack(cause) => cause.code(),
            Self::Blocks(cause) => cause.code(),
        }
    }
}

/// Pulls the planned streams, and imports them as they arrive. The target changes only after all data has
/// arrived and was verified. The pulled blocks stay in the store in any case.
pub(super) fn pull_and_import(
    puller: &Puller,
    store: &Store,
    sequence: &Sequence<'_>,
    checked: &Checked,
    erased: Erased,
    created: &str,
    progress: &Progress,
) -> Result<(Vec<SourceReport>, PullReport), MigrateError> {
    let Sequence { snapshot, sources } = sequence;
    let streams: Vec<_> = sources.iter().flat_map(|p| p.streams.clone()).collect();
    let arrivals = Arrivals::default();
    // Separate stop flag: if the import fails, the pull must stop too.
    let pulling = Progress::default();
    thread::scope(|threads| {
        let pulled = threads
            .spawn(|| pull_streams(puller, snapshot, &streams, created, &arrivals, &pulling));
        let blocks = Arriving {
            store,
            arrivals: &arrivals,
            stop: &progress.stop,
        };
        let imported = sequence.write(&blocks, checked, erased, progress);
        let is_stopped = imported.is_err() && !pulled.is_finished();
        if is_stopped {
            pulling.stop.store(true, Ordering::Relaxed);
        }
        let pulled = pulled
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        match (imported, pulled) {
            (Ok(sources), Ok(pulled)) => Ok((sources, pulled)),
            (Err(error), Err(_)) if is_stopped => Err(error.into()),
            // Prefer the pull error: the import only knows that a block is missing, not why.
            (_, Err(error)) => Err(error.into()),
            (Err(error), Ok(_)) => Err(error.into()),
        }
    })
}
