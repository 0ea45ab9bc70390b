//! Errors for people and scripts, with their exit codes and hints.

pub mod advice;
mod hints;
mod redaction;
mod shortage;
mod value;

pub use redaction::redact;
pub(crate) use shortage::Shortage;
pub use value::{EXIT_BUG, Error};
