//! Answers the requests of data subjects: access, portability and erasure. `docs/subjects.md` describes them.
//!
//! ```text
//! map -> search -> limit to a tenant -+-> access: files for the person
//!                                     +-> erase: plan -> one transaction -> list of erasures -> restores of older snapshots
//! ```
//!
//! No file of the home names a person in clear text. No error does, except in the path of a file.

mod access;
mod addresses;
mod erase;
mod files;
mod folder;
mod found;
mod identify;
mod limit;
mod map;
mod members;
mod namesakes;
mod ownership;
mod person;
mod private_rows;
mod requests;
mod search;
mod tag;
mod tenants;
#[cfg(test)]
mod tests;
mod traces;

pub use access::{ExportedFile, Language, PersonalData, Scope};
pub use erase::{
    Action, Addressee, CompletedErasure, DatabasePlan, DeliveredPersons, ErasureList, FileAction,
    Forwarded, PlannedErasure, Published, Reach, RestoreWarnings, Restored, Shapes, Step,
};
pub use identify::Inquiry;
pub use map::{Classification, Decisions, MapUpdate, PersonalTable, StoredMap, classification};
pub use owners::model::secret_texts::without_secrets as text_without_secrets;
pub use owners::tenant::TenantName;
pub use person::Who;
pub use requests::{
    Register, Request, RequestKind, lost_erasures, open_request, requests, requests_unchecked,
};
pub use tenants::TenantScope;

use owners::{PrivacyError, Problem, Reason, person_columns::evidence};

fn failure(what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::Subject(Problem::new(what, hint))
}

fn refusal(reason: Reason, what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::Subject(Problem::new(what, hint).because(reason))
}
