//! Errors of an import into a SQLite database.

use std::path::Path;

use snapshot::target::TargetError;

use crate::sqlite::hint;

pub(super) fn failed(path: &Path) -> impl Fn(rusqlite::Error) -> TargetError + use<> {
    let what = format!("cannot write the SQLite database {}", path.display());
    move |cause| TargetError::Database {
        what: what.clone(),
        hint: hint(&cause),
        cause: Box::new(cause),
    }
}
