//! Plain formats: restores tables as CSV, JSON Lines, JSON, Parquet or a workbook.
//!
//! A [`FolderTarget`] writes a file for each table of a source, or one workbook. A [`TableTarget`] writes a single table
//! or workbook to any [`std::io::Write`]. The rows of all sources are decoded to the same values, and then encoded: see
//! `docs/databases.md` for the form of each value.

pub(crate) mod encode;
mod fields;
mod folder;
pub(crate) mod forms;
mod formula;
mod generated;
mod hashing;
mod long_value;
pub(crate) mod package;
mod parquet;
pub(crate) mod rows;
mod stored_rows;
mod table;
pub(crate) mod tally;
mod workbook;

pub use self::parquet::ParquetReader;
pub use folder::{FolderTarget, only_table};
pub use generated::{GeneratedColumns, SCHEMA_SIZE_MAX};
pub use package::has_whole_source;
pub use table::TableTarget;
pub use workbook::Workbook;
