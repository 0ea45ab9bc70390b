//! Adds files to a directory, without following a symbolic link below it.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use snapshot::{disk::deletion::refuse_home, target::TargetError};
use system::{OsError, access, attributes, files::FileExt};

use super::FileContent;
use crate::files::restore::bucket::uploader::Body;

/// Permissions that a new file can get from its directory.
const FILE_BITS: u32 = 0o664;
const DIRECTORY_BITS: u32 = 0o3777;

#[derive(Debug)]
pub(super) struct Directory {
    path: PathBuf,
    root: system::Directory,
}

impl Directory {
    pub(super) fn open(path: &Path) -> Result<Self, TargetError> {
        refuse_home(path)?;
        let root = access::allows_writing(path).and_then(|()| Ok(system::Directory::open(path)?));
        Ok(Self {
            root: root.map_err(|cause| TargetError::Io {
                path: path.to_owned(),
                cause,
            })?,
            path: path.to_owned(),
        })
    }

    pub(super) fn visit(&self, visit: &mut dyn FnMut(&str)) -> Result<(), TargetError> {
        let mut pending = vec![PathBuf::new()];
        while let Some(directory) = pending.pop() {
            let mut list = || -> io::Result<()> {
                for entry in fs::read_dir(self.path.join(&directory))? {
                    let entry = entry?;
                    let path = directory.join(entry.file_name());
                    if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                        pending.push(path);
                    } else {
                        visit(&path.to_string_lossy());
                    }
                }
                Ok(())
            };
            match list() {
                // The application can delete a directory meanwhile.
                Err(cause) if cause.kind() == ErrorKind::NotFound => {}
                Err(_) if directory == Path::new("lost+found") => visit("lost+found"),
                listed => listed.map_err(|cause| self.failed(&directory, cause))?,
            }
        }
        Ok(())
    }

    /// Does nothing if the path exists.
    pub(super) fn add(
        &self,
        path: &str,
        size: u64,
        body: &mut Body<'_>,
    ) -> Result<(), TargetError> {
        let failed = |cause: io::Error| self.failed(path, cause);
        let (parent, name) = self.parent(path, true).map_err(failed)?;
        let unfinished = unfinished(name);
        let remove = || match parent.remove_file(unfinished.as_bytes()) {
            Ok(()) | Err(OsError::NOT_FOUND) => Ok(()),
            Err(cause) => Err(failed(cause.into())),
        };
        remove()?;
        if parent.status(name.as_bytes()).is_ok() {
            return Ok(());
        }
        let file = parent
            .create_file(unfinished.as_bytes(), 0o600)
            .map_err(|cause| failed(cause.into()))?;
        let written = body(&mut |offset, bytes| file.write_all_at(bytes, offset).map_err(failed))
            .and_then(|_| {
                let finished = file
                    .set_len(size)
                    .and_then(|()| inherit(&file, &parent, FILE_BITS));
                finished
                    .and_then(|()| file.sync_all())
                    .and_then(|()| publish(&parent, name))
                    .map_err(failed)
            });
        written.and(remove())
    }

    pub(super) fn read(&self, path: &str) -> Result<Option<FileContent>, TargetError> {
        let read = || -> io::Result<_> {
            let (parent, name) = self.parent(path, false)?;
            let file = parent.open_file(name.as_bytes())?;
            if !file.metadata()?.is_file() {
                return Ok(None);
            }
            let mut hasher = blake3::Hasher::new();
            hasher.update_reader(file)?;
            Ok(Some(FileContent {
                size: hasher.count(),
                hash: hasher.finalize(),
            }))
        };
        read().or_else(|cause| match OsError::of(&cause) {
            Some(OsError::NOT_FOUND | OsError::NOT_DIRECTORY | OsError::LINK) => Ok(None),
            _ => Err(self.failed(path, cause)),
        })
    }

    /// Opens the directory of a path, and returns it with the last name.
    fn parent<'p>(&self, path: &'p str, creates: bool) -> io::Result<(system::Directory, &'p str)> {
        let mut directory = self.root.enter_to_list(b".")?;
        let mut rest = path;
        while let Some((name, below)) = rest.split_once('/') {
            let open = |name: &str| directory.enter_to_list(name.as_bytes());
            if creates && open(name).is_err_and(|cause| cause == OsError::NOT_FOUND) {
                // After a kill, no directory may remain that the application cannot use.
                let unfinished = unfinished(name);
                unless_existing(directory.create_directory(unfinished.as_bytes(), 0o700))?;
                inherit(&open(&unfinished)?.into_file()?, &directory, DIRECTORY_BITS)?;
                // This can only replace an empty directory.
                directory.rename(unfinished.as_bytes(), &directory, name.as_bytes())?;
                directory.sync()?;
            }
            directory = open(name)?;
            rest = below;
        }
        Ok((directory, rest))
    }

    fn failed(&self, path: impl AsRef<Path>, cause: io::Error) -> TargetError {
        TargetError::Io {
            path: self.path.join(path),
            cause,
        }
    }
}

/// Returns the same temporary name in each run, so that the next one removes what a killed one has left.
fn unfinished(name: &str) -> String {
    format!(
        ".souverain-{}.part",
        &blake3::hash(name.as_bytes()).to_hex()[..32]
    )
}

/// Gives a finished file its name, unless another one has taken it meanwhile.
fn publish(parent: &system::Directory, name: &str) -> io::Result<()> {
    let unfinished = unfinished(name);
    // NFS lacks the flag.
    let renamed = parent.rename_to_free(unfinished.as_bytes(), parent, name.as_bytes());
    unless_existing(renamed).or_else(|_| {
        unless_existing(parent.create_hard_link(name.as_bytes(), unfinished.as_bytes()))
    })?;
    Ok(parent.sync()?)
}

fn unless_existing(result: Result<(), OsError>) -> io::Result<()> {
    match result {
        Ok(()) | Err(OsError::EXISTS) => Ok(()),
        Err(cause) => Err(cause.into()),
    }
}

/// Gives a new entry the permissions of its directory, and its owner and group as far as this user may.
fn inherit(entry: &File, parent: &system::Directory, bits: u32) -> io::Result<()> {
    let model = parent.own_status()?;
    let _may_be_denied = attributes::set_owner(entry, Some(model.user), Some(model.group))
        .or_else(|_| attributes::set_owner(entry, None, Some(model.group)));
    attributes::set_mode(entry, model.mode & bits)
}
