//! Records in a manifest which columns the export of a tenant has blanked.
//!
//! The records are among the warnings of the source, because older programs refuse new members. They mean no lost data.
//! Snapshots keep their texts for ever, so the wording may not change.

use protocol::manifest::{SourceWarning, WarningKind};

const START: &str = "rows that are not the tenant's alone lack the secrets in ";

/// Returns the record for a column, named `TABLE.COLUMN`, whose values are replaced.
#[must_use]
pub fn in_column(name: &str) -> SourceWarning {
    WarningKind::Other.with(format!("{START}the column {name}"))
}

/// Returns the record for a column whose JSON has lost members.
#[must_use]
pub fn in_json(name: &str) -> SourceWarning {
    WarningKind::Other.with(format!("{START}the JSON of {name}"))
}

#[must_use]
pub fn is_record(warning: &SourceWarning) -> bool {
    warning.starts_with(START)
}

/// Returns the `TABLE.COLUMN` of a record.
#[must_use]
pub fn column_of(warning: &str) -> Option<&str> {
    let place = warning.strip_prefix(START)?;
    place
        .strip_prefix("the column ")
        .or_else(|| place.strip_prefix("the JSON of "))
}
