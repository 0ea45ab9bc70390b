//! Reads the rows of a table.

use std::ops::ControlFlow;

use protocol::manifest::{Column, TableKeys};
use snapshot::{source::SourceError, writing::Stopped};

use super::{encoding::StreamEncoding, error::failed};
use crate::postgres::{
    client::{Client, Stop},
    failure::Failure,
    name::{CopyHead, TableName, quote},
};

/// Number of bytes to collect before writing, because COPY returns single rows.
pub(super) const CHUNK_SIZE: usize = 64 << 10;

/// Table with its own rows.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) oid: u32,
    pub(super) position: u32,
    pub(super) size_bytes: u64,
    pub(super) name: TableName,
    /// Columns. The generated ones, which have no value in a row, come last.
    pub(super) columns: Vec<Column>,
    pub(super) keys: TableKeys,
    /// For a table of an extension: the `WHERE …` condition for the user's rows, which can be empty.
    pub(super) condition: Option<String>,
    /// True for an unlogged table on a standby.
    pub(super) is_unreadable: bool,
    /// Table to insert the rows into: this table, or the root of its partition tree.
    pub(super) head: CopyHead,
}

impl Table {
    /// Returns the statement that reads the rows with a `WHERE …` condition, which can be empty.
    pub(super) fn copy_out(&self, condition: &str) -> String {
        let own = CopyHead {
            table: self.name.clone(),
            columns: self.head.columns.clone(),
        };
        match condition {
            "" => format!("COPY {} TO STDOUT", own.relation()),
            _ => {
                let columns: Vec<String> = own.columns.iter().map(|c| quote(c)).collect();
                let table = self.name.quoted();
                format!(
                    "COPY (SELECT {} FROM ONLY {table} {condition}) TO STDOUT",
                    columns.join(", ")
                )
            }
        }
    }

    /// Passes the rows of a COPY to `write`. Stops early if `stop` is set, with the same error as if the user had stopped it.
    pub(super) fn copy(
        &self,
        client: &mut Client,
        sql: &str,
        encoding: &StreamEncoding,
        stop: &Stop,
        write: &mut dyn FnMut(&[u8]) -> Result<(), Stopped>,
    ) -> Result<(), SourceError> {
        let (mut chunk, mut buffer) = (Vec::new(), Vec::new());
        let copied = client.copy_out(sql, &mut |row| {
            let row = encoding.row(row, &mut buffer);
            if chunk.len() + row.len() > CHUNK_SIZE {
                if write(&chunk).is_err() || stop.is_set() {
                    return ControlFlow::Break(());
                }
                chunk.clear();
            }
            if row.len() <= CHUNK_SIZE {
                chunk.extend_from_slice(row);
            } else if write(row).is_err() {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        if stop.is_set() || copied.map_err(self.unreadable())?.is_break() {
            return Err(Stopped.into());
        }
        Ok(write(&chunk)?)
    }

    pub(super) fn unreadable(&self) -> impl FnOnce(Failure) -> SourceError {
        failed(format!("cannot read table {}", self.name))
    }
}
