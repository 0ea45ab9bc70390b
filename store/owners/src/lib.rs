//! Decides by the map whose each row is, and selects the rows of a tenant. `persons` and `masking` build on its model of a schema.
//!
//! ```text
//! database -> schema, model -> map -> subset -> tenant -> export
//! ```
//!
//! Temporary files contain only keyed hashes, numbers of rows, and rows under a key that exists only in memory.

pub mod detect;
pub mod error;
pub mod files;
pub mod input;
pub mod json;
pub mod jsonb;
pub mod large_objects;
pub mod map;
pub mod model;
pub mod name_lists;
pub mod output;
pub mod path_field;
pub mod person_columns;
pub mod rest;
pub mod schema;
pub mod serde_forms;
pub mod sort;
pub mod spelling;
pub mod subset;
pub mod tenant;
#[cfg(test)]
mod tests;
pub mod toml_file;

pub use error::{PrivacyError, Problem, Reason};
