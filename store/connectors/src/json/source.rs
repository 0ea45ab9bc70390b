//! Exports a JSON file.

use std::{collections::HashSet, path::Path};

use protocol::manifest::{Column, Engine, MANIFEST_SIZE_MAX, SourceMeta};
use snapshot::{
    source::{Source, SourceError},
    writing::SnapshotWriter,
};
use tables::json::object;

use super::{JsonError, Layout, Reader};
use crate::table_file::TableFile;

/// Maximum number of different names in the objects of a file. The manifest lists them all.
const COLUMNS_MAX: usize = 10_000;

/// JSON file to export.
#[derive(Debug)]
pub(super) struct JsonSource {
    file: TableFile,
    layout: Layout,
}

impl JsonSource {
    pub(super) fn open(path: &Path, index: u32, layout: Layout) -> Result<Self, SourceError> {
        let engine = match layout {
            Layout::Lines => Engine::JSONL,
            Layout::Array => Engine::JSON,
        };
        Ok(Self {
            file: TableFile::open(path, index, engine)?,
            layout,
        })
    }

    fn failed(&self, error: JsonError) -> SourceError {
        match error {
            JsonError::Io(cause) => self.file.unreadable(cause),
            JsonError::Malformed { .. } => self.file.malformed(&error),
        }
    }
}

impl Source for JsonSource {
    fn size_hint(&self) -> Option<u64> {
        self.file.size_hint()
    }

    fn identity(&self) -> Vec<u8> {
        self.file.identity()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let mut reader = Reader::new(self.file.reader()?, self.layout);
        let mut stream = output.stream(self.file.stream(Vec::new()));
        let mut columns = Columns::default();
        while let Some(object) = reader.next_object().map_err(|error| self.failed(error))? {
            columns
                .add(object)
                .map_err(|problem| self.file.malformed(&problem))?;
            stream.write(object.as_bytes())?;
            stream.write(b"\n")?;
        }
        stream.set_columns(columns.list);
        stream.finish(b"")?;
        Ok(self.file.meta())
    }
}

/// Names in the objects so far, in the order of their first appearance.
#[derive(Default)]
struct Columns {
    known: HashSet<String>,
    list: Vec<Column>,
    /// Length of all names in bytes.
    names_len: usize,
}

impl Columns {
    /// Adds the names of an object. The error describes the limit that they exceed.
    fn add(&mut self, object: &str) -> Result<(), String> {
        let visited = object::visit_members(object, |name, _| {
            if self.list.len() > COLUMNS_MAX || self.known.contains(&*name.0) {
                return;
            }
            self.names_len += name.0.len();
            if self.names_len <= MANIFEST_SIZE_MAX {
                self.known.insert(name.0.to_string());
                self.list.push(Column {
                    name: name.0.into_owned(),
                    native_type: "json".to_owned(),
                    ..Column::default()
                });
            }
        });
        visited.expect("the reader has checked it");
        if self.list.len() > COLUMNS_MAX {
            return Err(format!(
                "the objects have more than {COLUMNS_MAX} different names"
            ));
        }
        if self.names_len > MANIFEST_SIZE_MAX {
            let limit = MANIFEST_SIZE_MAX >> 20;
            return Err(format!(
                "the names in the objects are longer than {limit} MiB together"
            ));
        }
        Ok(())
    }
}
