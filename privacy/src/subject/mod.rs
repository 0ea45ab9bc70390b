//! Answers the requests of data subjects: access, portability and erasure. `docs/subjects.md` describes them.
//!
//! ```text
//! map -> search -+-> access: files for the person
//!                +-> erase: plan -> one transaction -> list of erasures -> restores of older snapshots
//! ```
//!
//! No error, and no file of the home, names a person in clear text.

mod access;
mod erase;
mod evidence;
mod folder;
mod found;
mod map;
mod person;
mod requests;
mod search;

pub use access::{Language, PersonalData, Scope};
pub use erase::{Action, CompletedErasure, DatabasePlan, ErasureList, PlannedErasure, Step};
pub use map::{Classification, Decisions, MapUpdate, PersonalTable, StoredMap, classification};
pub use person::Who;
pub use requests::{Register, Request, RequestKind, lost_erasures, requests, requests_unchecked};

use crate::{PrivacyError, Problem};

fn failure(what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::Subject(Problem::new(what, hint))
}
