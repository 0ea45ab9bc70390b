//! Databases whose tables can be read several times: a transaction of a live source, or a source in a snapshot.
//!
//! An export reads each table once, and does not look into its rows. Selecting and masking rows needs more passes, and the
//! values of each row.

mod copy;
pub mod equivalence;
mod live;
mod pattern;
mod schemas;
mod stored;
#[cfg(test)]
mod tests;

pub use self::{
    copy::StoredSource,
    live::{lacks_feed, locate, open_feed, open_writer, server_address},
    pattern::{DatabasePattern, schema_name},
    schemas::{check_schemas, schema_start},
    stored::StoredDatabase,
};
