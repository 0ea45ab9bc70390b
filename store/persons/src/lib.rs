//! Answers the requests of data subjects: access, portability and erasure. `docs/subjects.md` describes them.
//!
//! ```text
//! map -> search -> limit to a tenant -+-> access: files for the person
//!                                     +-> erase: plan -> one transaction -> list of erasures -> restores of older snapshots
//! ```
//!
//! No file of the home names a person in clear text. No error does, except in the path of a file.

mod answers;
mod finding;
mod folder;
mod tag;
#[cfg(test)]
mod tests;

pub use answers::access::{ExportedFile, Language, PersonalData, Scope};
pub use answers::erase::{
    Action, Addressee, CompletedErasure, DatabasePlan, DeliveredPersons, ErasureList, FileAction,
    Forwarded, PlannedErasure, Published, Reach, RestoreWarnings, Restored, Shapes, Step,
};
pub use answers::requests::{
    Register, Request, RequestKind, lost_erasures, open_request, requests, requests_unchecked,
};
pub use finding::identify::Inquiry;
pub use finding::map::{
    Classification, Decisions, MapUpdate, PersonalTable, StoredMap, classification,
};
pub use finding::person::Who;
pub use finding::tenants::TenantScope;
pub use owners::model::secret_texts::without_secrets as text_without_secrets;
pub use owners::tenant::TenantName;

use owners::{PrivacyError, Problem, Reason, person_columns::evidence};

fn failure(what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::Subject(Problem::new(what, hint))
}

fn refusal(reason: Reason, what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::Subject(Problem::new(what, hint).because(reason))
}
