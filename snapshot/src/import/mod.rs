//! Restores snapshots into databases and directories.

mod check;
pub(crate) mod content;
mod error;
mod gaps;
mod plan;
mod restore;
mod space;
mod targets;

pub use check::{check, check_merged_paths};
pub use error::ImportError;
pub use gaps::{Gap, may_have_unnamed_copies, only_copies};
pub use plan::{PlannedSource, Selection, plan, plan_files, select};
pub use restore::{RestoredStream, SourceReport, import, read};
pub use space::check_space;
pub use targets::Targets;
