//! Warnings in a manifest which say that a snapshot is incomplete, although it has all rows.
//!
//! Plans accept them as `source-differs`, and older programs refuse new members, so the text is the record. Snapshots keep
//! their texts for ever, so the wording may not change.

use protocol::manifest::{SourceWarning, WarningKind};

const HIDDEN: &str = "the account lacks the privileges to see ";
const LOST_FOLDER: &str = "the earlier content of a folder of the tenant has been gone since ";
const WITHHELD: &str = "some files are left out, because the plan does not say whose they are";

/// Returns the record for the kinds of objects that the server does not list.
pub(crate) fn hidden(kinds: &str, cause: &str) -> SourceWarning {
    WarningKind::Other.with(format!(
        "{HIDDEN}{kinds}: if the database has any, they are not exported{cause}"
    ))
}

/// The time tells one loss from the next.
#[must_use]
pub fn lost_folder(since: &str) -> SourceWarning {
    WarningKind::Other.with(format!("{LOST_FOLDER}{since}"))
}

/// The record has no path and no number, because the files can be those of other tenants.
#[must_use]
pub fn withheld_files() -> SourceWarning {
    WarningKind::Other.with(WITHHELD)
}

#[must_use]
pub fn is_hidden(warning: &str) -> bool {
    warning.starts_with(HIDDEN)
}

#[must_use]
pub fn is_lost_folder(warning: &str) -> bool {
    warning.starts_with(LOST_FOLDER)
}

#[must_use]
pub fn is_record(warning: &str) -> bool {
    is_hidden(warning) || is_lost_folder(warning) || warning == WITHHELD
}
