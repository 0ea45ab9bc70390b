//! Errors as printed for people and scripts, with their exit codes and hints.

mod advice;
mod cli_error;
mod hints;
mod redaction;

pub(crate) use cli_error::{CliError, EXIT_BUG};
pub(crate) use redaction::redact;
