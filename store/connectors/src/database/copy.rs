//! Reads a source of a snapshot again, as it was exported.

use protocol::manifest::{SourceMeta, Stream};
use snapshot::{
    blocks::Blocks,
    import,
    open::OpenSnapshot,
    progress::Progress,
    source::{Source, SourceError},
    target::TargetError,
    writing::{SnapshotWriter, StreamDecl},
};

use crate::origin::origin;

/// Source with tables in a snapshot. It gives all its streams unchanged, but for the erased rows.
#[derive(Debug)]
pub struct StoredSource<'a> {
    pub blocks: &'a dyn Blocks,
    pub snapshot: &'a OpenSnapshot,
    /// Index of the source in the manifest.
    pub index: usize,
    pub progress: Progress,
}

impl StoredSource<'_> {
    fn streams(&self) -> impl Iterator<Item = &Stream> {
        let streams = self.snapshot.manifest.streams.iter();
        streams.filter(|stream| stream.meta.source as usize == self.index)
    }

    fn copy(
        &self,
        stream: &Stream,
        position: u32,
        output: &SnapshotWriter,
    ) -> Result<(), SourceError> {
        let meta = self.snapshot.restored_meta(stream);
        let mut writer = output.stream(StreamDecl {
            source: 0,
            position,
            kind: meta.kind,
            name: meta.name.clone(),
            file: stream.file.clone(),
            columns: meta.columns.clone(),
            keys: meta.keys.clone(),
        });
        let (mut tail, mut stopped) = (Vec::new(), Ok(()));
        let (head_end, tail_start) = (
            u64::from(meta.head),
            meta.bytes.saturating_sub(meta.tail.into()),
        );
        let (excerpt, unreadable) = (stream.into(), TargetError::unreadable(&meta.name));
        let read = import::read_excerpt(
            self.blocks,
            self.snapshot,
            excerpt,
            &self.progress,
            |content| {
                let mut offset = 0;
                while let bytes @ [_, ..] = content.fill_buf().map_err(unreadable)? {
                    let len = |end: u64| {
                        bytes
                            .len()
                            .min(usize::try_from(end - offset).unwrap_or(usize::MAX))
                    };
                    let (len, written) = if offset < head_end {
                        (len(head_end), writer.head(&bytes[..len(head_end)]))
                    } else if offset < tail_start {
                        (len(tail_start), writer.write(&bytes[..len(tail_start)]))
                    } else {
                        tail.extend_from_slice(bytes);
                        (bytes.len(), Ok(()))
                    };
                    if written.is_err() {
                        stopped = written;
                        // Without an error, the rest of the stream would be decrypted.
                        return Err(unreadable(std::io::ErrorKind::Interrupted.into()));
                    }
                    content.consume(len);
                    offset += len as u64;
                }
                Ok(())
            },
        );
        stopped?;
        read.map_err(Box::new)?;
        Ok(writer.finish(&tail)?)
    }
}

impl Source for StoredSource<'_> {
    fn size_hint(&self) -> Option<u64> {
        Some(
            self.streams()
                .fold(0, |sum, stream| stream.meta.bytes.saturating_add(sum)),
        )
    }

    fn identity(&self) -> Vec<u8> {
        origin(self.blocks, self.snapshot, self.index)
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        for (stream, position) in self.streams().zip(0..) {
            self.copy(stream, position, output)?;
        }
        Ok(self.snapshot.manifest.sources[self.index].clone())
    }
}
