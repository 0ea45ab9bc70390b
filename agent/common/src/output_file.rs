//! Output files that appear complete and durable, or not at all.

use std::{
    fs::File,
    io::{BufWriter, ErrorKind, Read, Seek, Write},
    path::{Path, PathBuf},
};

use snapshot::disk::{deletion::refuse_home, durable_file, staging::StagingDirectory};
use system::{access, files};
use tempfile::NamedTempFile;

use crate::{Error, ErrorCode};

/// New file that is written in a staging directory beside its final path.
#[derive(Debug)]
pub struct OutputFile {
    path: PathBuf,
    file: BufWriter<NamedTempFile>,
    /// Deleted with its content when dropped.
    staging: StagingDirectory,
    /// Replaces an existing file.
    replaces: bool,
}

impl OutputFile {
    /// Creates the file. Fails if the path exists, or is in the home of a node.
    pub fn create(path: &Path) -> Result<Self, Error> {
        Self::new(path, false)
    }

    /// Creates the file, which replaces an existing one when it is published.
    pub fn replacing(path: &Path) -> Result<Self, Error> {
        Self::new(path, true)
    }

    /// Creates the file, which replaces an existing one only if that begins with `start`.
    pub fn replacing_own(path: &Path, start: &str) -> Result<Self, Error> {
        let mut found = vec![0; start.len()];
        let is_file = path.symlink_metadata().is_ok_and(|file| file.is_file());
        let is_read =
            is_file && (File::open(path).and_then(|mut file| file.read_exact(&mut found))).is_ok();
        Self::new(path, is_read && found == start.as_bytes())
    }

    fn new(path: &Path, replaces: bool) -> Result<Self, Error> {
        refuse_home(path)?;
        if !replaces && path.symlink_metadata().is_ok() {
            return Err(exists(path));
        }
        let directory = directory_of(path);
        if is_missing(directory) {
            let (path, directory) = (path.display(), directory.display());
            let message = format!("cannot write {path}: there is no directory {directory}");
            return Err(Error::failed(message)
                .with_code(ErrorCode::NoSuchFile)
                .with_hint("create the directory first"));
        }
        let staging = StagingDirectory::create(directory, "file")
            .map_err(|cause| cannot_write(path, &cause))?;
        let file = access::private_temporary_file(&mut tempfile::Builder::new(), staging.path())
            .map_err(|cause| cannot_write(path, &cause))?;
        Ok(Self {
            path: path.to_owned(),
            file: BufWriter::new(file),
            staging,
            replaces,
        })
    }

    pub fn writer(&mut self) -> &mut (impl Write + Seek + Send) {
        &mut self.file
    }

    /// Syncs the content, so that `publish` does not fail for lack of space.
    pub fn sync(&mut self) -> Result<(), Error> {
        self.file
            .flush()
            .and_then(|()| self.file.get_ref().as_file().sync_all())
            .map_err(|cause| cannot_write(&self.path, &cause))
    }

    /// Syncs the file, and moves it to its final path.
    pub fn publish(self) -> Result<(), Error> {
        let Self {
            path,
            file,
            staging: _staging,
            replaces,
        } = self;
        let file = file
            .into_inner()
            .map_err(|cause| cannot_write(&path, cause.error()))?;
        file.as_file()
            .sync_all()
            .map_err(|cause| cannot_write(&path, &cause))?;
        let file = file.into_temp_path();
        let published = match replaces {
            true => files::persist(file, &path),
            false => durable_file::persist_new(file, &path),
        };
        published.map_err(|cause| match cause.kind() {
            ErrorKind::AlreadyExists => exists(&path),
            _ => cannot_write(&path, &cause),
        })?;
        files::sync_directory(directory_of(&path)).map_err(|cause| cannot_write(&path, &cause))
    }
}

fn directory_of(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

/// Returns true if a path does not exist, or is not a directory.
fn is_missing(directory: &Path) -> bool {
    match directory.metadata() {
        Ok(metadata) => !metadata.is_dir(),
        Err(cause) => matches!(cause.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

fn exists(path: &Path) -> Error {
    Error::failed(format!("{} already exists", path.display()))
        .with_code(ErrorCode::TargetExists)
        .with_hint("pass another path, or delete the file first")
}

pub fn cannot_write(path: &Path, cause: &std::io::Error) -> Error {
    Error::failed(format!("cannot write {}", path.display())).with_cause(cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_appears_complete_or_not_at_all() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("out");
        let count = || directory.path().read_dir().expect("reads").count();
        let mut dropped = OutputFile::create(&path).expect("begins");
        dropped.writer().write_all(b"half").expect("writes");
        drop(dropped);
        assert_eq!(count(), 0);
        let mut late = OutputFile::create(&path).expect("begins");
        let mut first = OutputFile::create(&path).expect("begins");
        first.writer().write_all(b"first").expect("writes");
        late.writer().write_all(b"late").expect("writes");
        first.publish().expect("publishes");
        assert!(late.publish().is_err());
        assert!(OutputFile::create(&path).is_err());
        assert_eq!(std::fs::read(&path).expect("reads"), b"first");
        assert_eq!(count(), 1);
    }
}
