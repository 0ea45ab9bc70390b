//! Exports the rows that a put-back has read and locked. Unlike a delivery, this snapshot has each value as it is.

use std::ops::ControlFlow;

use protocol::{
    manifest::{SourceMeta, StreamKind, TenantScope},
    selection::Selection,
};
use snapshot::{
    source::{Source, SourceError},
    writing::SnapshotWriter,
};
use tables::{database::Description, schema::Schema};

use super::{present::Saved, refusal};
use crate::{PrivacyError, output::Output};

/// Rule in the selection of such a snapshot.
const LEFT_OUT: &str = "other rows (state before a put-back)";

pub(super) struct UndoSource<'a> {
    pub(super) description: &'a Description,
    pub(super) schema: &'a Schema,
    /// `None` in a dry run.
    pub(super) saved: Option<&'a Saved>,
    pub(super) scope: TenantScope,
    pub(super) id: String,
    /// Rule that stands for the rows that the put-back inserts.
    pub(super) inserted: String,
}

impl UndoSource<'_> {
    fn write(&self, mut output: Output<'_>) -> Result<(), PrivacyError> {
        let missing = || refusal("a dry run has no state to export", "leave out `--dry-run`");
        let saved = self.saved.ok_or_else(missing)?;
        let [before, after] = self.schema.edited(self.schema.common_edits());
        output.script(StreamKind::Before, &before)?;
        for (table, blocks) in self.schema.tables.iter().zip(&saved.tables) {
            let Some(blocks) = blocks else { continue };
            output.table(&table.description, &table.entrance, |stream| {
                let mut written = Ok(());
                saved.spool.read(blocks.iter().copied(), &mut |line| {
                    written = stream.write(line);
                    match written {
                        Ok(()) => ControlFlow::Continue(()),
                        Err(_) => ControlFlow::Break(()),
                    }
                })?;
                Ok(written?)
            })?;
        }
        output.script(StreamKind::After, &after)
    }
}

impl Source for UndoSource<'_> {
    fn size_hint(&self) -> Option<u64> {
        None
    }

    fn identity(&self) -> Vec<u8> {
        let part = format!("\0{} before put-back {}", self.scope, self.id);
        [&self.description.identity, part.as_bytes()].concat()
    }

    fn part_identity(&self) -> Vec<u8> {
        self.identity()
    }

    fn selection(&self) -> Selection {
        Selection {
            only: [self.scope.to_string()].into(),
            without: [LEFT_OUT.to_owned(), self.inserted.clone()].into(),
        }
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        self.write(Output::new(output, self.description))?;
        Ok(SourceMeta {
            tenant: Some(self.scope.clone()),
            undo: true,
            ..self.description.source.part(self.selection())
        })
    }
}
