//! Recipients and identities of users, in every form that age supports.
//!
//! Recipients seal capsules, and identities open them. The class keys in the capsules belong to [`keyring`]. All
//! questions to the user go through [`Prompt`].

mod identities;
mod key_file;
pub mod keyring;
pub mod log;
mod passphrase;
mod prompt;
mod recipient;
mod recipients;
pub mod secret_file;
mod typo;

pub use identities::{Identities, IdentityError};
pub use passphrase::Passphrase;
pub use prompt::{NoPrompt, Prompt};
pub use recipient::RecipientError;
pub use recipients::{RecipientSealError, RecipientSet};
pub use typo::Typo;
