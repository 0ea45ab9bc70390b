//! Adds files to a directory, without following a symbolic link below it.

use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{FileExt, MetadataExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
};

use rustix::{
    fs::{
        Access, AtFlags, Mode, OFlags, RenameFlags, access, linkat, mkdirat, openat, renameat_with,
        statat, unlinkat,
    },
    io::Errno,
};
use snapshot::{disk::deletion::refuse_home, target::TargetError};

use super::FileContent;
use crate::files::restore::bucket::uploader::Body;

const OPEN: OFlags = OFlags::NOFOLLOW
    .union(OFlags::CLOEXEC)
    .union(OFlags::NONBLOCK);
/// Permissions that a new file can get from its directory.
const FILE_BITS: u32 = 0o664;
const DIRECTORY_BITS: u32 = 0o3777;

#[derive(Debug)]
pub(super) struct Directory {
    path: PathBuf,
    root: File,
}

impl Directory {
    pub(super) fn open(path: &Path) -> Result<Self, TargetError> {
        refuse_home(path)?;
        let root = access(path, Access::WRITE_OK)
            .map_err(io::Error::from)
            .and_then(|()| File::open(path.join(".")));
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
        let remove = || match unlinkat(&parent, &unfinished, AtFlags::empty()) {
            Ok(()) | Err(Errno::NOENT) => Ok(()),
            Err(cause) => Err(failed(cause.into())),
        };
        remove()?;
        if statat(&parent, name, AtFlags::SYMLINK_NOFOLLOW).is_ok() {
            return Ok(());
        }
        let flags = OPEN | OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL;
        let file = File::from(
            openat(&parent, &unfinished, flags, Mode::RUSR | Mode::WUSR)
                .map_err(|cause| failed(cause.into()))?,
        );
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
            let file = File::from(openat(&parent, name, OPEN, Mode::empty())?);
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
        read().or_else(|cause| match Errno::from_io_error(&cause) {
            Some(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => Ok(None),
            _ => Err(self.failed(path, cause)),
        })
    }

    /// Opens the directory of a path, and returns it with the last name.
    fn parent<'p>(&self, path: &'p str, creates: bool) -> io::Result<(File, &'p str)> {
        let mut directory = self.root.try_clone()?;
        let mut rest = path;
        while let Some((name, below)) = rest.split_once('/') {
            let open = |name: &str| {
                openat(&directory, name, OPEN | OFlags::DIRECTORY, Mode::empty()).map(File::from)
            };
            if creates && open(name).is_err_and(|cause| cause == Errno::NOENT) {
                // After a kill, no directory may remain that the application cannot use.
                let unfinished = unfinished(name);
                unless_existing(mkdirat(&directory, &unfinished, Mode::RWXU))?;
                inherit(&open(&unfinished)?, &directory, DIRECTORY_BITS)?;
                // This can only replace an empty directory.
                rustix::fs::renameat(&directory, &unfinished, &directory, name)?;
                directory.sync_all()?;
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
fn publish(parent: &File, name: &str) -> io::Result<()> {
    let unfinished = unfinished(name);
    // NFS lacks the flag.
    let renamed = renameat_with(parent, &unfinished, parent, name, RenameFlags::NOREPLACE);
    unless_existing(renamed).or_else(|_| {
        unless_existing(linkat(parent, &unfinished, parent, name, AtFlags::empty()))
    })?;
    parent.sync_all()
}

fn unless_existing(result: Result<(), Errno>) -> io::Result<()> {
    match result {
        Ok(()) | Err(Errno::EXIST) => Ok(()),
        Err(cause) => Err(cause.into()),
    }
}

/// Gives a new entry the permissions of its directory, and its owner and group as far as this user may.
fn inherit(entry: &File, parent: &File, bits: u32) -> io::Result<()> {
    let model = parent.metadata()?;
    let _may_be_denied = fchown(entry, Some(model.uid()), Some(model.gid()))
        .or_else(|_| fchown(entry, None, Some(model.gid())));
    entry.set_permissions(Permissions::from_mode(model.mode() & bits))
}
