//! Everything that the program reads from its arguments, its environment and the terminal.

pub(crate) mod exposed;
mod usage_error;

pub(crate) use usage_error::usage_error;
