//! Drills: restore a snapshot as a test, and sign a statement about the result.

mod statement;
mod stored;

pub use statement::{
    Comparison, Completeness, Drift, Drill, HEADER, HolderShare, HomePart, Phase, PhaseResult,
    Restriction, SourceResult,
};
pub use stored::{StoredError, all_stored, digest, keep, stored};

/// Name of the home as a holder.
pub const HOME: &str = "home";
