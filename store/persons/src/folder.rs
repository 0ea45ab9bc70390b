//! The folder `subjects` of a home, with the maps, the requests and the list of erasures.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use snapshot::{disk::durable_file, home::Home};
use store::{
    Disk,
    backing::{self, Lease},
};
use system::{
    access,
    locks::{self, Access},
};

use owners::PrivacyError;

/// Exclusive right to change the files of the folder. Readers need no lock, because files are replaced atomically.
pub(super) struct Lock {
    _lease: Lease,
    _folder: File,
}

pub(super) fn path(home: &Home, name: &str) -> PathBuf {
    path_in(home.path(), name)
}

pub(super) fn path_in(home: &Path, name: &str) -> PathBuf {
    home.join("subjects").join(name)
}

/// Creates the folder, and waits for its lock.
pub(super) fn lock(home: &Home) -> Result<Lock, PrivacyError> {
    let folder = path(home, "");
    let lock = || {
        access::create_private_directories(&folder)?;
        Disk::default().sync_dir_before(home.path())?;
        let file = locks::open_directory(&folder)?;
        locks::lock(&file, Access::Exclusive)?;
        Ok(Lock {
            _lease: Lease::wait(&folder.join("lock"))?,
            _folder: file,
        })
    };
    lock().map_err(cannot("lock", &folder))
}

/// Returns `None` if the file does not exist.
pub(super) fn read(path: &Path) -> Result<Option<Vec<u8>>, PrivacyError> {
    let _visit = backing::visit(path).map_err(cannot("read", path))?;
    match fs::read(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(cannot("read", path)),
    }
}

impl Lock {
    /// Replaces a file of the folder durably.
    pub(super) fn write(&self, path: &Path, content: &[u8]) -> Result<(), PrivacyError> {
        durable_file::replace(path, content).map_err(cannot("write", path))
    }
}

pub(super) fn cannot(
    verb: &'static str,
    path: &Path,
) -> impl FnOnce(io::Error) -> PrivacyError + use<> {
    let path = path.to_owned();
    move |cause| PrivacyError::File { verb, path, cause }
}
