//! Migrations: pull a snapshot from peers and import it into a target in one step, with a signed statement
//! about the result.
//!
//! The import runs while later segments still arrive. Afterwards the target is read back, and the statement
//! contains the hashes of both the snapshot and the target.

mod read_back;

use std::{sync::atomic::Ordering, thread};

use holders::{
    pull::PullReport,
    puller::{Puller, PullerError, pull_streams},
};
use protocol::manifest::Stream;
use snapshot::{
    blocks::{Arriving, BlocksError, arrivals::Arrivals},
    import::{self, ImportError, PlannedSource, SourceReport},
    open::OpenSnapshot,
    progress::Progress,
    source::SourceError,
    target::ImportOptions,
};
use store::Store;

pub use read_back::{omitted, read_back};
pub use tlog::statement::migration::{StatementError, sign, verify};

/// Result of a migration.
#[derive(Debug)]
pub struct MigrationReport {
    /// Results of the import.
    pub sources: Vec<SourceReport>,
    /// Results of the pull.
    pub pulled: PullReport,
}

/// Error of a migration.
#[derive(Debug, thiserror::Error)]
pub enum MigrateError {
    #[error(transparent)]
    Pull(#[from] PullerError),
    #[error(transparent)]
    Import(#[from] ImportError),
    #[error(transparent)]
    ReadBack(#[from] SourceError),
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error("{0}")]
    Damaged(String),
}

/// Pulls the planned streams, and imports them as they arrive. The target changes only after all data has
/// arrived and was verified. The pulled blocks stay in the store in any case.
pub fn pull_and_import(
    puller: &Puller,
    store: &Store,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
    options: ImportOptions,
    created: &str,
    progress: &Progress,
) -> Result<MigrationReport, MigrateError> {
    let streams: Vec<&Stream> = planned.iter().flat_map(|p| p.streams.clone()).collect();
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
        let imported = connectors::open_targets(planned)
            .map_err(ImportError::from)
            .and_then(|targets| {
                import::import(&blocks, snapshot, planned, targets, options, progress)
            });
        let is_stopped = imported.is_err() && !pulled.is_finished();
        if is_stopped {
            pulling.stop.store(true, Ordering::Relaxed);
        }
        let pulled = pulled
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        match (imported, pulled) {
            (Ok(sources), Ok(pulled)) => Ok(MigrationReport { sources, pulled }),
            (Err(error), Err(_)) if is_stopped => Err(error.into()),
            // Prefer the pull error: the import only knows that a block is missing, not why.
            (_, Err(error)) => Err(error.into()),
            (Err(error), Ok(_)) => Err(error.into()),
        }
    })
}
