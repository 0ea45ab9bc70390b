//! Reads a database from a snapshot.

use std::ops::ControlFlow;

use protocol::manifest::{Stream, StreamKind};
use snapshot::{
    blocks::Blocks, import, open::OpenSnapshot, progress::Progress, source::SourceError,
    target::TargetError,
};
use tables::{
    database::{Database, Description, LARGE_OBJECTS, LineVisitor, Scan},
    rows::TableDescription,
};

use crate::{
    lines::{Lines, ROW_LEN_MAX},
    origin::origin,
    registry,
};

/// Maximum size in bytes of the SQL before the rows, of that after them, and of the head of a table.
const SCRIPT_SIZE_MAX: u64 = 128 << 20;

/// Database or plain table in a snapshot.
#[derive(Debug)]
pub struct StoredDatabase<'a> {
    blocks: &'a dyn Blocks,
    snapshot: &'a OpenSnapshot,
    progress: Progress,
    description: Description,
    tables: Vec<&'a Stream>,
    large_objects: Option<&'a Stream>,
}

impl<'a> StoredDatabase<'a> {
    /// Reads the schema of the source with this index in the manifest.
    pub fn open(
        blocks: &'a dyn Blocks,
        snapshot: &'a OpenSnapshot,
        index: usize,
        progress: &Progress,
    ) -> Result<Self, SourceError> {
        let source = snapshot.manifest.sources[index].clone();
        let what = format!(
            "cannot read the rows of {}: it is not a database",
            source.name
        );
        let description = Description {
            collation: None,
            renaming_hint: registry::of(&source.engine)?.about().renaming_hint,
            identity: origin(blocks, snapshot, index),
            syntax: registry::of(&source.engine)?
                .syntax()
                .ok_or(SourceError::Unsupported { what })?,
            source,
            before: String::new(),
            after: String::new(),
            tables: Vec::new(),
            has_large_objects: false,
        };
        let mut database = Self {
            blocks,
            snapshot,
            progress: progress.uncounted(),
            description,
            tables: Vec::new(),
            large_objects: None,
        };
        for stream in &snapshot.manifest.streams {
            if stream.meta.source as usize == index {
                database.add(stream)?;
            }
        }
        // A copy that is made from this database can lack some of its tables.
        database.description.source.legend.clear();
        let Description { syntax, before, .. } = &mut database.description;
        *syntax = syntax.for_schema(before.as_bytes());
        tables::legend::remove(*syntax, before);
        database.description.complete_from_sql();
        Ok(database)
    }

    fn add(&mut self, stream: &'a Stream) -> Result<(), SourceError> {
        let meta = &stream.meta;
        match meta.kind {
            StreamKind::Table if u64::from(meta.head) <= SCRIPT_SIZE_MAX => {
                self.tables.push(stream);
                self.description.tables.push(TableDescription {
                    name: meta.name.clone(),
                    columns: meta.columns.clone(),
                    keys: meta.keys.clone(),
                });
            }
            StreamKind::After
                if meta.name == LARGE_OBJECTS && self.description.syntax.objects().is_some() =>
            {
                self.large_objects = Some(stream);
                self.description.has_large_objects = true;
            }
            StreamKind::Before if self.description.before.is_empty() => {
                self.description.before = self.script(stream)?
            }
            StreamKind::After if self.description.after.is_empty() => {
                self.description.after = self.script(stream)?
            }
            _ => return Err(malformed(stream)),
        }
        Ok(())
    }

    fn script(&self, stream: &Stream) -> Result<String, SourceError> {
        if stream.meta.bytes > SCRIPT_SIZE_MAX {
            return Err(malformed(stream));
        }
        let mut script = Vec::new();
        self.read(stream, &mut |line| {
            script.extend_from_slice(line);
            ControlFlow::Continue(())
        })?;
        if !self.description.syntax.is_utf8(&script) {
            let name = &self.description.source.name;
            return Err(SourceError::Unsupported {
                what: format!(
                    "cannot read the tables of {name} as text: its schema cannot be converted to UTF-8"
                ),
            });
        }
        String::from_utf8(script).map_err(|_| malformed(stream))
    }

    /// Passes the lines between the head and the tail of a stream to `visit`.
    fn read(&self, stream: &Stream, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        let meta = self.snapshot.restored_meta(stream);
        let unreadable = TargetError::unreadable(&meta.name);
        let mut is_abandoned = false;
        let read = import::read_excerpt(
            self.blocks,
            self.snapshot,
            stream.into(),
            &self.progress,
            |content| {
                let mut lines = Lines::new(content, ROW_LEN_MAX);
                lines.read_head(meta.head as usize).map_err(unreadable)?;
                let mut left = meta
                    .bytes
                    .saturating_sub(u64::from(meta.head) + u64::from(meta.tail));
                while left > 0 && lines.next().map_err(unreadable)? {
                    left = left.saturating_sub(lines.line.len() as u64);
                    is_abandoned = visit(&lines.line).is_break();
                    if is_abandoned {
                        // Without an error, the rest of the stream would be decrypted.
                        return Err(unreadable(std::io::ErrorKind::Interrupted.into()));
                    }
                }
                Ok(())
            },
        );
        match read {
            Err(error) if !is_abandoned => Err(Box::new(error).into()),
            _ => Ok(()),
        }
    }
}

impl Database for StoredDatabase<'_> {
    fn description(&self) -> &Description {
        &self.description
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        self.read(self.tables[scan.table], visit)
    }

    fn read_large_objects(&mut self, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        self.large_objects
            .map_or(Ok(()), |stream| self.read(stream, visit))
    }
}

fn malformed(stream: &Stream) -> SourceError {
    SourceError::Unsupported {
        what: format!("stream {:?} of the snapshot is malformed", stream.meta.name),
    }
}
