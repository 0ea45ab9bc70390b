//! Restores snapshots into databases and directories.

mod check;
mod error;
mod gaps;
mod plan;
mod restore;
mod short;
mod space;
mod targets;

pub use crate::contents::PlannedSource;
pub use check::{check, check_merged_paths};
pub use error::ImportError;
pub use gaps::{Gap, may_have_unnamed_copies, only_copies};
pub use plan::{Planner, Selection};
pub use restore::{RestoredStream, SourceReport, import, read};
pub use short::read_excerpt;
pub use space::check_space;
pub use targets::Targets;
