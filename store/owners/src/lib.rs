//! Selects the rows of a tenant, masks personal data, and answers the requests of persons ([`subject`]).
//!
//! The first two steps read a [`tables::database::Database`] several times, and are then the source of an ordinary export:
//!
//! ```text
//! database -> schema -> subset -> tenant ----------------------------> export
//!                              -> anonymize (rules, transform, leak) -> export
//! ```
//!
//! Temporary files contain only keyed hashes, numbers of rows, and rows under a key that exists only in memory.

pub mod anonymity;
pub mod anonymize;
pub mod detect;
pub mod domain;
pub mod draft;
mod error;
pub mod files;
mod input;
pub mod json;
pub mod jsonb;
mod large_objects;
pub mod leak;
pub mod map;
mod model;
mod name_lists;
mod output;
mod path_field;
pub mod person_columns;
pub mod report;
pub mod rules;
pub mod schema;
pub mod serde_forms;
mod sort;
pub mod spelling;
pub mod subject;
pub mod subset;
pub mod tenant;
#[cfg(test)]
mod tests;
mod toml_file;
pub mod transform;

pub use error::{PrivacyError, Problem, Reason};
