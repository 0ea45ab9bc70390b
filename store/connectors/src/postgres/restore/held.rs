//! Parts of a snapshot that wait in memory for the end of the import.

use std::io::{Cursor, Read};

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, TargetError};

use super::{failed, statement::Statement};
use crate::postgres::failure::Failure;

/// Maximum size in bytes of all that waits.
const SIZE_MAX: u64 = 256 << 20;

#[derive(Default)]
pub(super) struct Held {
    /// Changes of objects that a failed import would not remove, each with true for an owner or a privilege.
    pub(super) statements: Vec<(Statement, bool)>,
    pub(super) tables: Vec<(StreamMeta, Whole)>,
    pub(super) refreshes: Vec<Statement>,
    pub(super) event_triggers: Vec<(Statement, bool)>,
    size_bytes: u64,
}

impl Held {
    pub(super) fn add_table(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<(), TargetError> {
        self.count(meta.bytes)?;
        let mut bytes = Vec::new();
        content
            .take(meta.bytes)
            .read_to_end(&mut bytes)
            .map_err(TargetError::unreadable(&meta.name))?;
        self.tables.push((meta.clone(), Whole(Cursor::new(bytes))));
        Ok(())
    }

    /// Fails if too much is held.
    pub(super) fn count(&mut self, size_bytes: u64) -> Result<(), TargetError> {
        self.size_bytes = self.size_bytes.saturating_add(size_bytes);
        match self.size_bytes {
            ..=SIZE_MAX => Ok(()),
            _ => Err(failed("cannot continue the import")(Failure::new(
                format!("more than {SIZE_MAX} bytes wait for its last transaction"),
                "raise max_locks_per_transaction on the server, so that one transaction is enough",
            ))),
        }
    }
}

/// Undamaged content in memory.
pub(super) struct Whole(Cursor<Vec<u8>>);

impl Read for Whole {
    fn read(&mut self, out: &mut [u8]) -> std::io::Result<usize> {
        self.0.read(out)
    }
}

impl std::io::BufRead for Whole {
    fn fill_buf(&mut self) -> std::io::Result<&[u8]> {
        self.0.fill_buf()
    }

    fn consume(&mut self, len: usize) {
        self.0.consume(len);
    }
}

impl Content for Whole {
    fn gaps(&self) -> &[std::ops::Range<u64>] {
        &[]
    }
}
