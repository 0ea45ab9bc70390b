//! Files in a directory.

use std::{
    fs::{self, Metadata},
    io::{self, ErrorKind, Write},
    ops::Range,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use libp2p_identity::PeerId;
use system::{
    OsError, Status, contents,
    files::{self, FileExt},
};

use super::{FILES_MAX, Listing, Stamp, StorageError};
use crate::meter::{Meter, SLICE_SIZE};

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
        // The repair of a file system can leave an empty file in the place of a folder.
        if fs::symlink_metadata(parent).is_ok_and(|found| found.is_file() && found.len() == 0) {
            remove(parent).map_err(failed)?;
        }
        match fs::create_dir(parent) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            created => created
                .and_then(|()| files::sync_directory(parent.join("..")))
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
        // Checks must read the disk, and not the cache.
        contents::drop_cached(file.as_file());
        files::persist(file.into_temp_path(), &path).map_err(failed)?;
        files::sync_directory(parent).map_err(failed)?;
        let written = self
            .head(name)?
            .filter(|stamp| stamp.size == bytes.len() as u64);
        written.ok_or_else(|| StorageError::Changed(name.to_owned()))
    }

    pub(super) fn get(&self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, StorageError> {
        let path = self.root.join(name);
        let read = || {
            // A pipe in the place of the file must not block the program.
            let file = files::open_without_waiting(&path)?;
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

    /// Follows symbolic links to files and to the folders of nodes. Anything else that is no folder counts as an empty file.
    pub(super) fn list(&self, folder: &str) -> Result<Listing, StorageError> {
        self.require_folder(folder)?;
        let mut listing = Listing::default();
        let mut folders = vec![PathBuf::from(folder)];
        while let Some(next) = folders.pop() {
            match self.list_one(&next, &mut listing.files, &mut folders) {
                Err(error @ StorageError::Io { .. }) if next != Path::new(folder) => {
                    // The directory can contain the folders of others, such as `lost+found`.
                    let name =
                        is_folder_of_node(&next).then(|| next.to_string_lossy().into_owned());
                    listing.closed.extend(name.map(|name| (name, error)));
                }
                listed => listed?,
            }
        }
        Ok(listing)
    }

    fn list_one(
        &self,
        folder: &Path,
        files: &mut Vec<(String, Stamp)>,
        folders: &mut Vec<PathBuf>,
    ) -> Result<(), StorageError> {
        let path = self.root.join(folder);
        let failed = |cause| io_error("list", &path, cause);
        for entry in fs::read_dir(&path).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let name = folder.join(entry.file_name());
            let kind = entry.file_type().map_err(failed)?;
            let is_in_place_of_file = name.components().count() >= DEPTH_MAX || is_record(&name);
            if !is_in_place_of_file && (kind.is_dir() || is_folder_of_node(&name)) {
                folders.push(name);
                continue;
            }
            let stamp = match fs::metadata(entry.path()) {
                // Another process can rename or delete its files meanwhile.
                Err(error) if error.kind() == ErrorKind::NotFound && !kind.is_symlink() => continue,
                found => found.ok().as_ref().and_then(stamp).unwrap_or_default(),
            };
            files.extend(name.to_str().map(|name| (name.to_owned(), stamp)));
            if files.len() > FILES_MAX {
                return Err(StorageError::TooManyFiles);
            }
        }
        Ok(())
    }

    /// Also deletes the incomplete file that a killed process left in its place.
    pub(super) fn delete(&self, name: &str) -> Result<(), StorageError> {
        self.require_folder(name)?;
        let path = self.root.join(name);
        let delete = || {
            remove(&path.with_file_name(temporary_name(&path)))?;
            match remove(&path)? {
                true => files::sync_directory(path.parent().unwrap_or(&self.root)),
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

/// Returns true if a folder cannot be listed because something else is in its place.
pub(super) fn is_no_folder(error: &StorageError) -> bool {
    let kinds = [ErrorKind::NotADirectory, ErrorKind::NotFound];
    matches!(error, StorageError::Io { cause, .. } if kinds.contains(&cause.kind()))
}

fn is_record(name: &Path) -> bool {
    name.extension().is_some_and(|end| end == "json")
        && name
            .parent()
            .is_some_and(|parent| parent.ends_with("snapshots"))
}

/// Returns true for `FOLDER`, `packs` and `snapshots`.
fn is_folder_of_node(name: &Path) -> bool {
    let last = name.file_name().unwrap_or_default().to_string_lossy();
    ["packs", "snapshots"].contains(&&*last) || last.parse::<PeerId>().is_ok()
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
    let modified = Status::from(metadata).modified;
    metadata.is_file().then(|| Stamp {
        size: metadata.len(),
        etag: Some(format!("{}.{}", modified.seconds, modified.nanos)),
        changed: metadata
            .modified()
            .ok()
            .and_then(|time| time.try_into().ok()),
        ..Stamp::default()
    })
}

/// Returns true if a file is missing, too short, no file, or on a bad sector.
fn is_lost(error: &io::Error) -> bool {
    use ErrorKind::{IsADirectory, NotADirectory, NotFound, NotSeekable, UnexpectedEof};
    matches!(
        error.kind(),
        NotFound | UnexpectedEof | IsADirectory | NotADirectory | NotSeekable
    ) || OsError::DEVICE.is(error)
}

fn io_error(verb: &'static str, path: &Path, cause: io::Error) -> StorageError {
    let path = path.to_owned();
    StorageError::Io { verb, path, cause }
}
