//! Limits the size of a restored database in proportion to the snapshot.
//!
//! A tiny schema can cause any amount of data: a stored generated column or an index can contain
//! `zeroblob(400000000)` for each row. The limits of the database and its values therefore grow with the data
//! that was read from the snapshot.

use std::{fs, path::Path};

use protocol::manifest::{StreamKind, StreamMeta};
use rusqlite::{Connection, ErrorCode, limits::Limit};
use system::disks;
use tables::rows::memory;

use super::location::{CACHE_SIZE, DatabaseLocation};
use crate::sqlite::table::Table;

/// Number of pages that every import can use: 64 MiB with pages of 4 KiB.
const PAGES_FREE: u64 = 16 << 10;
/// Maximum number of bytes in the database per byte of rows. Indexes and generated columns repeat values.
pub(super) const ROWS_GROWTH: u64 = 16;
/// Maximum number of bytes in the database per byte of the schema. Every table and index uses at least a
/// page.
pub(super) const SCHEMA_GROWTH: u64 = 128;
/// Size in bytes that every generated or indexed value can have.
const VALUE_FREE: u64 = 1 << 20;
/// SQLite's own limit for the size of a value in bytes.
const VALUE_MAX: u64 = 1_000_000_000;
/// Maximum number of instructions in a compiled SQLite statement. A table with 2,000 columns and the maximum
/// number of indexes needs far fewer. A chain of N generated columns, each using the previous one twice,
/// needs 2^N.
const PROGRAM_LEN_MAX: i32 = 1 << 20;
/// Number of bytes after which SQLite gets a new limit, because each update runs a statement. Well below the
/// free allowance.
const STEP: u64 = 8 << 20;

/// Maximum number of copies of a row in memory: the line, the bound values, the record, and the key of an index.
const ROW_COPIES: u64 = 5;

/// Upper limit for the length of SQL literals in proportion to the stored values. Blobs have two digits per byte, and numbers
/// up to three.
const LITERAL_GROWTH: u64 = 3;

/// Returns a number of bytes that the rows of a stream certainly take in a database.
pub(crate) fn min_size(meta: &StreamMeta) -> u64 {
    let table = Table {
        name: meta.name.clone(),
        columns: meta.columns.clone(),
    };
    let around = (table.prefix().len() + Table::SUFFIX.len()) as u64;
    let around = around.saturating_mul(meta.rows.unwrap_or_default());
    let head_and_tail = u64::from(meta.head) + u64::from(meta.tail);
    let literals = meta
        .bytes
        .saturating_sub(around.saturating_add(head_and_tail));
    match meta.kind {
        StreamKind::Table => literals / LITERAL_GROWTH,
        _ => 0,
    }
}

/// Size limits, depending on the data read from the snapshot so far.
#[derive(Debug, Default)]
pub(super) struct SizeLimits {
    /// True for trusted snapshots, which have no limit.
    is_trusted: bool,
    /// Number of pages before the import.
    before: u64,
    /// Current page limit in SQLite.
    pages_max: u64,
    /// Number of bytes that the database can grow by, in addition to [`PAGES_FREE`].
    allowed: u64,
    /// Part of `allowed` that is included in `pages_max`.
    granted: u64,
    /// Length of the longest line so far in bytes.
    longest: u64,
}

impl SizeLimits {
    /// Reads the initial size of the database, and sets the first limits.
    pub(super) fn begin(connection: &Connection, is_trusted: bool) -> rusqlite::Result<Self> {
        let mut size = Self {
            is_trusted,
            before: pragma(connection, "page_count")?,
            ..Self::default()
        };
        if !is_trusted {
            limit_programs(connection)?;
            size.grant(connection)?;
            size.allow_values(connection, 0)?;
        }
        Ok(size)
    }

    /// Increases the limit by `growth` times the length of a line.
    pub(super) fn allow(
        &mut self,
        connection: &Connection,
        line: usize,
        growth: u64,
    ) -> rusqlite::Result<()> {
        if self.is_trusted {
            return Ok(());
        }
        let line = line as u64;
        self.allowed += line * growth;
        if self.allowed - self.granted >= STEP {
            self.grant(connection)?;
        }
        if line > self.longest {
            self.allow_values(connection, line)?;
        }
        Ok(())
    }

    fn grant(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        let page_size = pragma(connection, "page_size")?;
        self.pages_max = self.before + PAGES_FREE + self.allowed / page_size;
        pragma(connection, &format!("max_page_count={}", self.pages_max))?;
        self.granted = self.allowed;
        Ok(())
    }

    fn allow_values(&mut self, connection: &Connection, longest: u64) -> rusqlite::Result<()> {
        self.longest = longest;
        let value_max = i32::try_from(self.value_max()).expect("at most a thousand million");
        connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, value_max)?;
        Ok(())
    }

    /// Returns true if these limits caused an error, rather than a full disk or SQLite's own limits.
    pub(super) fn caused(
        &self,
        error: &rusqlite::Error,
        connection: &Connection,
        location: &DatabaseLocation,
    ) -> bool {
        match error.sqlite_error_code() {
            _ if self.is_trusted => false,
            // SQLite reports a program that is too long as out of memory. A long row can also exhaust it.
            Some(ErrorCode::OutOfMemory) => {
                self.longest < VALUE_FREE || memory::check(ROW_COPIES * self.longest).is_ok()
            }
            Some(ErrorCode::TooBig) => self.value_max() < VALUE_MAX,
            // SQLite uses this code for the page limit and for a full disk. It was the limit if the disk has
            // room for the allowed size.
            Some(ErrorCode::DiskFull) => {
                let limit = pragma(connection, "page_size").unwrap_or(0) * self.pages_max;
                let len = |path: &Path| fs::metadata(path).map_or(0, |file| file.len());
                match location {
                    DatabaseLocation::Staged { file, .. } => {
                        len(file.as_ref()) + CACHE_SIZE >= limit
                    }
                    // The transaction was rolled back, so its space is free again.
                    DatabaseLocation::InPlace(path) => len(path) + free_space(path) >= limit,
                }
            }
            _ => false,
        }
    }

    /// Returns the current limit for the size of a value in bytes.
    fn value_max(&self) -> u64 {
        VALUE_MAX.min(VALUE_FREE + self.longest * ROWS_GROWTH)
    }
}

/// Refuses statements that would take too long to compile.
pub(super) fn limit_programs(connection: &Connection) -> rusqlite::Result<()> {
    let limit = Limit::SQLITE_LIMIT_VDBE_OP;
    connection.set_limit(limit, PROGRAM_LEN_MAX).map(drop)
}

/// Returns the free space in the file system of a file in bytes, or 0 if it is unknown.
fn free_space(path: &Path) -> u64 {
    disks::space(path).map_or(0, |space| space.available)
}

pub(super) fn pragma(connection: &Connection, pragma: &str) -> rusqlite::Result<u64> {
    connection.query_row(&format!("PRAGMA main.{pragma}"), [], |row| row.get(0))
}
