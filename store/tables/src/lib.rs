//! Models a database for all engines: its schema, its rows and their values, and the traits that read and change them.
//!
//! This crate opens no file and no connection. `connectors` implements its traits, and `owners` uses them.

pub mod convert;
pub mod csv;
pub mod database;
pub mod expression;
pub mod file_names;
pub mod in_memory;
pub mod json;
pub mod legend;
pub mod pattern;
pub mod rows;
pub mod schema;
pub mod sql;
pub mod values;
