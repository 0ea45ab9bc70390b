//! Evaluates conditions on single rows without their database.
//!
//! SQLite evaluates its own conditions, and those of plain files. For a server, a [`compiler::Dialect`] gives each part of a
//! condition the type that the server would. A part without a rule is refused: a wrong result could leave a row unmasked.

pub(crate) mod casts;
pub(crate) mod collation;
mod comparisons;
pub(crate) mod compiler;
pub(crate) mod embedded;
pub(crate) mod json;
pub(crate) mod numbers;
pub(crate) mod patterns;
pub(crate) mod row;
pub(crate) mod term;
#[cfg(test)]
mod tests;
pub(crate) mod texts;
pub(crate) mod times;

/// Maximum size in bytes of a value that a condition computes.
const VALUE_SIZE_MAX: usize = 64 << 20;
