//! Runs a query as a prepared statement, which is the only way to get its rows in the binary protocol.

use std::ops::ControlFlow;

use super::{
    Client, Reader,
    binary::{BinaryRow, Encoding},
    packet::{is_end, unexpected},
};
use crate::mysql::failure::{Failure, code};

const PREPARE: u8 = 0x16;
const EXECUTE: u8 = 0x17;
const CLOSE: u8 = 0x19;
/// Options of [`EXECUTE`]: no cursor, and one run.
const ONCE: [u8; 5] = [0, 1, 0, 0, 0];
/// Maximum number of columns that the answer to [`PREPARE`] can announce.
const COLUMNS_MAX: u16 = u16::MAX;

/// Statement that the server keeps until it has run.
pub(crate) struct Prepared {
    id: [u8; 4],
}

impl Client {
    /// Prepares a `SELECT` without parameters. Returns `None` if it needs [`Client::for_each_row`].
    pub(crate) fn prepare(&mut self, sql: &str) -> Result<Option<Prepared>, Failure> {
        if !self.is_direct {
            return Ok(None);
        }
        self.command(PREPARE, sql.as_bytes())?;
        let statement = match self.receive() {
            Ok(&[0, a, b, c, d, _, _, 0, 0, ..]) => Prepared { id: [a, b, c, d] },
            Ok(_) => return Err(unexpected()),
            Err(failure) if failure.is(code::CANNOT_PREPARE) => return Ok(None),
            Err(failure) => return Err(failure),
        };
        let encodings = self.read_encodings()?;
        self.set_ready(true);
        if encodings.is_none() {
            return self.close(statement).map(|()| None);
        }
        Ok(Some(statement))
    }

    /// Passes each row to `visit`. If that ends the result early, the session is no longer usable.
    pub(crate) fn for_each_binary_row(
        &mut self,
        statement: Prepared,
        mut visit: impl FnMut(BinaryRow<'_>) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<(), Failure> {
        let mut run = || {
            self.command(EXECUTE, &[&statement.id[..], &ONCE].concat())?;
            let count = Reader(self.receive()?).length();
            count.filter(|count| *count > 0).ok_or_else(unexpected)?;
            let encodings = self.read_encodings()?.ok_or_else(unexpected)?;
            loop {
                let packet = self.receive()?;
                if is_end(packet) {
                    self.set_ready(true);
                    return Ok(());
                }
                let row = BinaryRow::parse(packet, &encodings).ok_or_else(unexpected)?;
                if visit(row)?.is_break() {
                    return Ok(());
                }
            }
        };
        let ran = run();
        if self.is_ready {
            return ran.and(self.close(statement));
        }
        ran
    }

    /// Reads the definitions of all columns. Returns `None` if one has an unknown type.
    fn read_encodings(&mut self) -> Result<Option<Vec<Encoding>>, Failure> {
        let is_mariadb = self.is_mariadb();
        let mut encodings = Vec::new();
        for _ in 0..=COLUMNS_MAX {
            let packet = self.receive()?;
            if is_end(packet) {
                return Ok(encodings.into_iter().collect());
            }
            encodings.push(Encoding::parse(packet, is_mariadb));
        }
        Err(unexpected())
    }

    fn close(&mut self, statement: Prepared) -> Result<(), Failure> {
        self.command(CLOSE, &statement.id)?;
        // The server does not answer.
        self.set_ready(true);
        Ok(())
    }
}
