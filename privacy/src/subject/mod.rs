//! Answers the requests of data subjects: access, portability and erasure.

mod folder;
mod map;

pub use map::{Classification, Decisions, MapUpdate, PersonalTable, StoredMap, classification};

use crate::{PrivacyError, Problem};

fn failure(what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::Subject(Problem::new(what, hint))
}
