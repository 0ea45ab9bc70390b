//! Reads a CSV or JSON file as a database with one table.

use std::{ops::ControlFlow, path::PathBuf, thread};

use protocol::{chunker::Chunker, content::ContentKey, manifest::SourceMeta};
use snapshot::{
    source::{Source, SourceError},
    writing::{Body, SnapshotWriter},
};
use system::names;
use tables::{
    database::{Database, Description, LineVisitor, Scan},
    rows::{RowSyntax, TableDescription, memory},
};

/// Source of one table, which is parsed again for each pass.
pub(crate) struct FileDatabase {
    source: Box<dyn Source>,
    description: Description,
    /// Hash of the rows. Files have no transactions, so each pass compares it.
    hash: blake3::Hash,
}

/// Result of a pass that reached the end of the file.
struct Pass {
    meta: SourceMeta,
    table: TableDescription,
    hash: blake3::Hash,
}

impl FileDatabase {
    /// Reads the whole file, because the last object of a JSON file can add a column.
    pub(crate) fn open(
        mut source: Box<dyn Source>,
        syntax: RowSyntax,
        renaming_hint: Option<&'static str>,
    ) -> Result<Box<dyn Database>, SourceError> {
        let pass = read(&mut *source, &mut |_| ControlFlow::Continue(()))?
            .expect("the visitor does not end the pass");
        let description = Description {
            collation: None,
            renaming_hint,
            identity: source.identity(),
            source: pass.meta,
            syntax,
            before: String::new(),
            after: String::new(),
            tables: vec![pass.table],
            has_large_objects: false,
        };
        Ok(Box::new(Self {
            source,
            description,
            hash: pass.hash,
        }))
    }
}

impl Database for FileDatabase {
    fn description(&self) -> &Description {
        &self.description
    }

    fn files(&self) -> Vec<PathBuf> {
        // The identity is the format, a zero byte, and the canonical path.
        let path = self.description.identity.split(|byte| *byte == 0).skip(1);
        path.map(|path| names::os_str(path).into()).collect()
    }

    fn read_rows(&mut self, _: Scan<'_>, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        match read(&mut *self.source, visit)? {
            Some(pass) if pass.hash != self.hash => Err(SourceError::Unsupported {
                what: format!("{} changed while it was read", pass.meta.name),
            }),
            _ => Ok(()),
        }
    }
}

/// Passes the rows of a source to `visit`. Returns `None` if `visit` ended the pass.
fn read(source: &mut dyn Source, visit: &mut LineVisitor<'_>) -> Result<Option<Pass>, SourceError> {
    let (sender, messages) = crossbeam_channel::bounded(1);
    // The chunks are not stored, so their keys do not matter.
    let output = SnapshotWriter::new(
        Chunker::new(&[0; 32]),
        ContentKey::new([0; 32]),
        sender,
        Box::new(|_, _| None),
    );
    thread::scope(|scope| {
        let reader = scope.spawn(move || source.read(&output));
        let (mut hasher, mut line, mut table) = (blake3::Hasher::new(), Vec::new(), None);
        for message in messages {
            match message.body {
                Body::Chunk(chunk) => {
                    hasher.update(&chunk.bytes);
                    for part in chunk.bytes.split_inclusive(|&byte| byte == b'\n') {
                        memory::append(&mut line, part).map_err(|cause| {
                            SourceError::Unsupported {
                                what: cause.to_string(),
                            }
                        })?;
                        if part.ends_with(b"\n") && visit(line.drain(..).as_slice()).is_break() {
                            return Ok(None);
                        }
                    }
                }
                Body::End(end) => {
                    table = Some(TableDescription {
                        name: end.decl.name,
                        columns: end.decl.columns,
                        keys: end.decl.keys,
                    })
                }
                Body::Reused(_) | Body::ReusedChunk(_) | Body::UnitEnd(_) => {}
            }
        }
        let meta = reader.join().expect("sources do not panic")?;
        Ok(table.map(|table| Pass {
            meta,
            table,
            hash: hasher.finalize(),
        }))
    })
}
