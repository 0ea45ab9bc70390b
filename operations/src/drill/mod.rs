//! Drills: restore a snapshot as if the home and some providers were gone, and describe the result in a statement.
//!
//! A drill fetches the snapshot into an empty store, and restores it twice in a private directory: with this program, and
//! with `recover.sh`. It compares both results with the manifest, and the first with the live source.

mod checks;
mod error;
mod fetch;
mod holders;
mod live;
mod manifest;
mod postgres;
mod restore;
mod rows;
mod run;
mod scratch;
mod tool;

use std::{ffi::OsString, path::PathBuf};

use cid::Cid;
use network::node::SwarmKey;
use snapshot::{
    blocks::Blocks, home::Home, keys::Identities, open::OpenSnapshot, places::Places,
    progress::Progress,
};

use ::holders::copies::Caller;

pub use self::holders::{Added, Blocked, Holder, HolderNames};
pub use checks::Checks;
pub use error::DrillError;
pub use live::{Change, Live, LiveReport, StreamDrift};
pub use run::run;
pub use tlog::statement::drill::{
    Comparison, Completeness, Drift, Drill, HEADER, HolderShare, HomePart, Phase, PhaseResult,
    Restriction, SourceResult,
};
pub use tlog::statement::stored::{StoredError, digest, keep, stored};

/// Function that makes a snapshot leave out the rows of erased persons, and returns their number.
pub type ApplyErasures<'a> = dyn Fn(&dyn Blocks, &OpenSnapshot) -> Result<u64, DrillError> + 'a;

/// Everything that a drill may use.
pub struct Request<'a> {
    pub root: Cid,
    /// Holders that are not blocked. The drill asks no others.
    pub holders: Vec<Holder>,
    /// Command that may use the added holders of a home.
    pub caller: Option<Caller<'a>>,
    /// Declared prices of the holders.
    pub places: &'a Places,
    /// Home whose peer id the drill uses to ask peers. Without it, the drill has a new id.
    pub node: Option<&'a Home>,
    pub swarm_key: Option<SwarmKey>,
    pub identities: &'a Identities,
    /// Absolute paths of the files that `identities` came from.
    pub identity_files: Vec<PathBuf>,
    /// Capsule of an erasable snapshot.
    pub capsule: Option<Vec<u8>>,
    /// Lets a superuser restore, and runs the `recover.sh` of another version.
    pub is_trusted: bool,
    pub apply_erasures: &'a ApplyErasures<'a>,
    pub live: Live,
    /// Maximum number of differing rows or files to name for each stream.
    pub names_max: usize,
    pub checks: Checks,
    /// Directory in which the drill creates its private one.
    pub scratch: PathBuf,
    /// Value of `PATH` for stock tools.
    pub search_path: OsString,
    /// Called at the start of each phase.
    pub on_phase: &'a dyn Fn(Phase),
    pub progress: &'a Progress,
}

/// Result of a drill, whether it passed or not.
#[derive(Debug, Default)]
pub struct Report {
    /// Statement without the fields that only the caller knows: `signer`, `blocked`, `from_home`, and the home's share of
    /// `full_bytes`.
    pub drill: Drill,
    /// Reason for each failure.
    pub errors: Vec<(Phase, DrillError)>,
    pub live: Vec<LiveReport>,
}
