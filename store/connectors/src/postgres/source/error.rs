//! Errors of reading a PostgreSQL database.

use snapshot::source::SourceError;

use crate::postgres::failure::Failure;

pub(crate) fn failed(what: impl Into<String>) -> impl FnOnce(Failure) -> SourceError {
    let what = what.into();
    move |failure| SourceError::Database {
        what,
        hint: failure.hint().map(str::to_owned),
        cause: Box::new(failure),
    }
}
