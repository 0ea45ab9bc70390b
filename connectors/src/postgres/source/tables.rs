//! Copies the rows of a table to its stream.

use std::ops::ControlFlow;

use protocol::manifest::{Column, TableKeys};
use snapshot::{
    source::SourceError,
    writing::{SnapshotWriter, Stopped, StreamDecl},
};

use super::{encoding::StreamEncoding, error::failed};
use crate::postgres::{
    client::{Client, Stop},
    name::{COPY_TAIL, CopyHead, TableName, quote},
};

/// Number of bytes to collect before writing, because COPY returns single rows.
const CHUNK_SIZE: usize = 64 << 10;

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
    fn copy_out(&self) -> String {
        let own = CopyHead {
            table: self.name.clone(),
            columns: self.head.columns.clone(),
        };
        match self.condition.as_deref() {
            None | Some("") => format!("COPY {} TO STDOUT", own.relation()),
            Some(condition) => {
                let columns: Vec<String> = own.columns.iter().map(|c| quote(c)).collect();
                let table = self.name.quoted();
                format!(
                    "COPY (SELECT {} FROM ONLY {table} {condition}) TO STDOUT",
                    columns.join(", ")
                )
            }
        }
    }

    /// Writes the stream of the table. Stops early if `stop` is set, with the same error as if the user had
    /// stopped it.
    pub(super) fn read(
        &self,
        client: &mut Client,
        decl: StreamDecl,
        encoding: &StreamEncoding,
        output: &SnapshotWriter,
        stop: &Stop,
    ) -> Result<(), SourceError> {
        let failed = || failed(format!("cannot read table {}", self.name));
        let mut writer = output.stream(decl);
        writer.head(&encoding.text(&self.head.encode()).map_err(failed())?)?;
        let (mut chunk, mut buffer) = (Vec::new(), Vec::new());
        let copied = client.copy_out(&self.copy_out(), &mut |row| {
            let row = encoding.row(row, &mut buffer);
            if chunk.len() + row.len() <= CHUNK_SIZE {
                chunk.extend_from_slice(row);
                return ControlFlow::Continue(());
            }
            let written = writer.write(&chunk).and_then(|()| writer.write(row));
            chunk.clear();
            match written.is_ok() && !stop.is_set() {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        });
        if stop.is_set() || copied.map_err(failed())?.is_break() {
            return Err(Stopped.into());
        }
        writer.write(&chunk)?;
        Ok(writer.finish(COPY_TAIL)?)
    }
}
