//! Applies the erased rows of a snapshot to its streams.

use std::{borrow::Cow, io::BufRead};

use protocol::{
    content::ContentHash,
    manifest::{Stream, StreamKind, StreamMeta},
};

use super::OpenSnapshot;
use crate::erased::{Change, RowChanges, TableChanges, WithoutErased};

impl OpenSnapshot {
    /// Applies changes to all later restores of this snapshot. Only the first call has an effect.
    pub fn erase(&self, changes: TableChanges) {
        self.erased.0.get_or_init(|| changes);
    }

    /// Returns the number of rows of a stream that a restore deletes or overwrites.
    #[must_use]
    pub fn erased_rows(&self, stream: &Stream) -> u64 {
        let changes = self.changes(stream).into_iter();
        changes
            .flat_map(|all| all.0.values())
            .map(|change| change.count)
            .sum()
    }

    /// Returns the description of a stream, with the size, the rows and the content hash that it has without the erased rows.
    #[must_use]
    pub fn restored_meta<'s>(&self, stream: &'s Stream) -> Cow<'s, StreamMeta> {
        let Some(changes) = self.changes(stream) else {
            return Cow::Borrowed(&stream.meta);
        };
        let key = self.manifest.content_key();
        let mut meta = stream.meta.clone();
        let mut hash = blake3::Hash::from_hex(&meta.content)
            .map(ContentHash::from)
            .unwrap_or_default();
        for (old, Change { new, count }) in &changes.0 {
            for _ in 0..*count {
                hash = hash - key.item(old);
                meta.bytes = meta
                    .bytes
                    .saturating_sub(old.len() as u64)
                    .saturating_add(new.len() as u64);
                match new.is_empty() {
                    true => meta.rows = meta.rows.map(|rows| rows.saturating_sub(1)),
                    false => hash += key.item(new),
                }
            }
        }
        meta.content = hash.to_string();
        Cow::Owned(meta)
    }

    /// Returns a reader that removes the erased rows from the content of a stream.
    pub(crate) fn without_erased<R: BufRead>(
        &self,
        stream: &Stream,
        content: R,
    ) -> WithoutErased<'_, R> {
        WithoutErased {
            inner: content,
            changes: self.changes(stream),
            line: Vec::new(),
            at: 0,
        }
    }

    pub(crate) fn changes(&self, stream: &Stream) -> Option<&RowChanges> {
        let meta = &stream.meta;
        let changes = self.erased.0.get()?.get(&(meta.source, meta.name.clone()));
        changes.filter(|_| meta.kind == StreamKind::Table)
    }
}
