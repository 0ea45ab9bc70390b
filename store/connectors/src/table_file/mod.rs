//! File with one table, as the source of an export.

mod database;

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{self, BufReader},
    path::{Path, PathBuf},
};

use protocol::manifest::{Column, Engine, SourceMeta, StreamKind, TableKeys};
use snapshot::{
    source::SourceError,
    target::{Target, TargetError},
    writing::{StreamDecl, recovery_file},
};

pub(crate) use self::database::FileDatabase;

/// File with one table.
#[derive(Debug)]
pub(crate) struct TableFile {
    path: PathBuf,
    /// Name of the source and of its table: that of the file, without its extension.
    name: String,
    engine: Engine,
    index: u32,
}

impl TableFile {
    /// Checks that `path` can be read.
    pub(crate) fn open(path: &Path, index: u32, engine: Engine) -> Result<Self, SourceError> {
        let name = path.file_stem().unwrap_or(path.as_os_str());
        let file = Self {
            path: path.to_owned(),
            name: name.to_string_lossy().into_owned(),
            engine,
            index,
        };
        file.reader()?;
        Ok(file)
    }

    pub(crate) fn reader(&self) -> Result<BufReader<File>, SourceError> {
        let file = File::open(&self.path).map_err(|cause| self.unreadable(cause))?;
        crate::roots::check(&file).map_err(|cause| self.unreadable(cause))?;
        if file.metadata().is_ok_and(|metadata| metadata.is_dir()) {
            return Err(self.unreadable(io::ErrorKind::IsADirectory.into()));
        }
        Ok(BufReader::with_capacity(64 << 10, file))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn size_hint(&self) -> Option<u64> {
        fs::metadata(&self.path).ok().map(|file| file.len())
    }

    pub(crate) fn identity(&self) -> Vec<u8> {
        let path = fs::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone());
        let path = path.as_os_str().as_encoded_bytes();
        [self.engine.to_string().as_bytes(), b"\0", path].concat()
    }

    /// Returns the description of the table. Its rows are objects in JSON, one per line.
    pub(crate) fn stream(&self, columns: Vec<Column>) -> StreamDecl {
        StreamDecl {
            source: self.index,
            position: 0,
            kind: StreamKind::Table,
            name: self.name.clone(),
            file: recovery_file(self.index, &self.name, "jsonl"),
            columns,
            keys: TableKeys::default(),
        }
    }

    pub(crate) fn meta(&self) -> SourceMeta {
        SourceMeta::new(self.engine.clone(), &self.name)
    }

    pub(crate) fn unreadable(&self, cause: io::Error) -> SourceError {
        SourceError::unreadable(&self.path)(cause)
    }

    /// Returns the error for a file whose content is malformed. `problem` names line and column.
    pub(crate) fn malformed(&self, problem: &dyn std::fmt::Display) -> SourceError {
        SourceError::Malformed {
            path: self.path.clone(),
            problem: problem.to_string(),
        }
    }
}

/// Refuses a URL such as `csv:FILE` as a target: the tables of a source become files in a directory.
pub(crate) fn refuse_url(given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
    Err(TargetError::Unsuitable(format!(
        "cannot restore to {}: only a directory can take plain files",
        given.display()
    )))
}
