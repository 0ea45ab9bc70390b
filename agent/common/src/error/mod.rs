//! Errors for people and scripts, with their codes, exit codes and hints.

#[doc(hidden)]
pub mod advice;
mod causes;
mod code;
mod hints;
mod redaction;
mod shortage;
mod value;

pub use code::ErrorCode;
#[doc(hidden)]
pub use redaction::{redact, without_cache};
pub use shortage::Shortage;
pub use value::{EXIT_BUG, Error};
