//! Files in a directory.

use std::{
    fs::{self, File, Metadata},
    io::{self, ErrorKind, Write},
    ops::Range,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use rustix::fs::{Advice, Mode, OFlags};

use super::{
    FILES_MAX, Stamp, StorageError,
    meter::{Meter, SLICE_SIZE},
};

/// Start of the names of incomplete files.
const TEMPORARY_PREFIX: &str = ".souverain-new-";
/// Depth of the deepest files: `FOLDER/packs/NAME`.
const DEPTH_MAX: usize = 3;

#[derive(Debug)]
pub(in crate::copies) struct Directory {
    root: PathBuf,
    meter: Meter,
}

impl Directory {
    pub(super) fn new(root: &Path, meter: Meter) -> Self {
        let root = root.to_owned();
        Self { root, meter }
    }

    pub(super) fn put(&self, name: &str, bytes: &[u8]) -> Result<Stamp, StorageError> {
        self.require_folder(name)?;
        let path = self.root.join(name);
        let parent = path.parent().unwrap_or(&self.root);
        let failed = |cause| io_error("write", &path, cause);
        match fs::create_dir(parent) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            created => created
                .and_then(|()| File::open(parent.join(".."))?.sync_all())
                .map_err(failed)?,
        }
        let temporary = temporary_name(&path);
        remove(&parent.join(&temporary)).map_err(failed)?;
        let file = tempfile::Builder::new()
            .prefix(&temporary)
            .rand_bytes(0)
            .tempfile_in(parent);
        let mut file = file.map_err(failed)?;
        for slice in bytes.chunks(SLICE_SIZE) {
            self.meter.wait(slice.len())?;
            file.as_file_mut().write_all(slice).map_err(failed)?;
        }
        file.as_file().sync_all().map_err(failed)?;
        // Checks must read the disk, and not the cache. This is only advice, so errors do not matter.
        let _ = rustix::fs::fadvise(file.as_file(), 0, None, Advice::DontNeed);
        file.persist(&path).map_err(|error| failed(error.error))?;
        File::open(parent)
            .and_then(|parent| parent.sync_all())
            .map_err(failed)?;
        let written = self
            .head(name)?
            .filter(|stamp| stamp.size == bytes.len() as u64);
        written.ok_or_else(|| StorageError::Changed(name.to_owned()))
    }

    pub(super) fn get(&self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, StorageError> {
        let path = self.root.join(name);
        let read = || {
            // A pipe in the place of the file must not block the program.
            let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
            let file = File::from(rustix::fs::open(&path, flags, Mode::empty())?);
            let mut bytes = vec![0; (range.end - range.start) as usize];
            file.read_exact_at(&mut bytes, range.start)
                .map(|()| Some(bytes.into()))
        };
        match read() {
            Err(error) if is_lost(&error) => self.require_folder(name).map(|()| None),
            read => read.map_err(|cause| io_error("read", &path, cause)),
        }
    }

    pub(super) fn head(&self, name: &str) -> Result<Option<Stamp>, StorageError> {
        let path = self.root.join(name);
        match fs::metadata(&path) {
            Err(error) if is_lost(&error) => self.require_folder(name).map(|()| None),
            found => Ok(stamp(
                &found.map_err(|cause| io_error("read", &path, cause))?,
            )),
        }
    }

    pub(super) fn list(&self, folder: &str) -> Result<Vec<(String, Stamp)>, StorageError> {
        self.require_folder(folder)?;
        let mut files = Vec::new();
        let mut folders = vec![PathBuf::from(folder)];
        while let Some(next) = folders.pop() {
            let path = self.root.join(&next);
            let failed = |cause| io_error("list", &path, cause);
            let entries = match fs::read_dir(&path) {
                // The directory can contain the folders of other users, such as `lost+found`.
                Err(_) if folder.is_empty() && next != Path::new(folder) => continue,
                entries => entries.map_err(failed)?,
            };
            for entry in entries {
                let entry = entry.map_err(failed)?;
                let name = next.join(entry.file_name());
                // Another process can rename its incomplete files meanwhile.
                let Ok(metadata) = entry.metadata() else {
                    continue;
                };
                if metadata.is_dir() && name.components().count() < DEPTH_MAX {
                    folders.push(name);
                } else if let Some((name, stamp)) = name.to_str().zip(stamp(&metadata)) {
                    files.push((name.to_owned(), stamp));
                }
                if files.len() > FILES_MAX {
                    return Err(StorageError::TooManyFiles);
                }
            }
        }
        Ok(files)
    }

    /// Also deletes the incomplete file that a killed process left in its place.
    pub(super) fn delete(&self, name: &str) -> Result<(), StorageError> {
        self.require_folder(name)?;
        let path = self.root.join(name);
        let delete = || {
            remove(&path.with_file_name(temporary_name(&path)))?;
            match remove(&path)? {
                true => File::open(path.parent().unwrap_or(&self.root))?.sync_all(),
                false => Ok(()),
            }
        };
        delete().map_err(|cause| io_error("delete", &path, cause))
    }

    /// Fails if the first folder of a name is missing, as on a disk that is not mounted.
    fn require_folder(&self, name: &str) -> Result<(), StorageError> {
        let first = name
            .split('/')
            .next()
            .filter(|first| !["packs", "snapshots"].contains(first));
        let path = self.root.join(first.unwrap_or_default());
        match fs::metadata(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Err(StorageError::Unmounted(path)),
            found => found
                .map(drop)
                .map_err(|cause| io_error("read", &path, cause)),
        }
    }
}

fn temporary_name(path: &Path) -> String {
    format!(
        "{TEMPORARY_PREFIX}{}",
        path.file_name().unwrap_or_default().display()
    )
}

/// Returns false if there was no file.
fn remove(path: &Path) -> io::Result<bool> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        removed => removed.map(|()| true),
    }
}

fn stamp(metadata: &Metadata) -> Option<Stamp> {
    metadata.is_file().then(|| Stamp {
        size: metadata.len(),
        etag: Some(format!("{}.{}", metadata.mtime(), metadata.mtime_nsec())),
        ..Stamp::default()
    })
}

/// Returns true if a file is missing, too short, no file, or on a bad sector.
fn is_lost(error: &io::Error) -> bool {
    use ErrorKind::{IsADirectory, NotADirectory, NotFound, NotSeekable, UnexpectedEof};
    matches!(
        error.kind(),
        NotFound | UnexpectedEof | IsADirectory | NotADirectory | NotSeekable
    ) || error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
}

fn io_error(verb: &'static str, path: &Path, cause: io::Error) -> StorageError {
    let path = path.to_owned();
    StorageError::Io { verb, path, cause }
}
