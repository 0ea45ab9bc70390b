//! Shows all snapshots of a home or a place as a read-only file system.

#[cfg(target_os = "linux")]
mod fuse;
#[cfg(not(target_os = "linux"))]
#[path = "without_fuse.rs"]
mod fuse;

use std::path::PathBuf;

use crate::{Error, Session, erasures::ErasureOptions, input::KeyOptions, place::PlaceOptions};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Empty directory that shows the snapshots; created if it is missing
    #[arg(value_name = "DIR")]
    pub directory: PathBuf,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    #[command(flatten)]
    pub place: PlaceOptions,
}

impl Options {
    /// Shows the snapshots of the home, with its identity.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self {
            directory: directory.into(),
            keys: KeyOptions::default(),
            erasures: ErasureOptions::default(),
            place: PlaceOptions::default(),
        }
    }
}

/// File system that is ready to be read.
#[derive(Clone, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct Mounted {
    /// Absolute path of the directory.
    pub path: String,
    /// Number of snapshots at this time.
    pub snapshots: usize,
}

/// Mounts the snapshots, and calls `on_mounted`, which must not read them itself. Returns when the session is interrupted, or
/// when another program unmounts the directory. The observer gets a warning with the cause of each I/O error.
pub fn run(
    session: &Session,
    options: &Options,
    on_mounted: &mut dyn FnMut(&Mounted) -> Result<(), Error>,
) -> Result<(), Error> {
    fuse::run(session, options, on_mounted)
}
