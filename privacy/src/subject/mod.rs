//! Answers the requests of data subjects: access, portability and erasure.

mod access;
mod folder;
mod found;
mod map;
mod person;
mod requests;
mod search;

pub use access::{Language, PersonalData, Scope};
pub use map::{Classification, Decisions, MapUpdate, PersonalTable, StoredMap, classification};
pub use person::Who;
pub use requests::{Register, Request, RequestKind, requests};

use crate::{PrivacyError, Problem};

fn failure(what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::Subject(Problem::new(what, hint))
}
