//! Files of a home: written atomically, durably and only once, and readable only by their owner.

use std::{
    fs::Metadata,
    io::{self, Write},
    path::Path,
};

use store::backing::{self, Lease, Visit};
use system::{Status, access, users};
use zeroize::Zeroizing;

use super::error::{HomeError, io_error};
use crate::disk::durable_file;

/// Maximum size of a file with a secret, in bytes.
const SECRET_FILE_SIZE_MAX: u64 = 4096;
/// Prefix of the names of incomplete files.
pub(super) const TEMPORARY_PREFIX: &str = ".new-";

/// Returns 32 random bytes.
pub(super) fn random() -> Result<Zeroizing<Vec<u8>>, HomeError> {
    let mut bytes = Zeroizing::new(vec![0; 32]);
    getrandom::fill(&mut bytes).map_err(|_| HomeError::Random)?;
    Ok(bytes)
}

/// Writes a file atomically and durably, readable only by the owner. Keeps an existing file. A cache still needs a [`commit`].
pub(super) fn write_once(
    path: &Path,
    content: impl FnOnce() -> Result<Zeroizing<Vec<u8>>, HomeError>,
) -> Result<(), HomeError> {
    if path.exists() {
        return Ok(());
    }
    let content = content()?;
    let directory = path.parent().expect("files are in the home");
    let failed = |cause| io_error("write", path, cause);
    let mut file = access::private_temporary_file(
        tempfile::Builder::new().prefix(TEMPORARY_PREFIX),
        directory,
    )
    .map_err(failed)?;
    file.write_all(&content).map_err(failed)?;
    backing::sync_before(file.as_file(), path).map_err(failed)?;
    match durable_file::persist_new(file.into_temp_path(), path) {
        Ok(()) => sync_directory(directory),
        Err(cause) if cause.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        Err(cause) => Err(failed(cause)),
    }
}

/// Writes a file below the home atomically and durably, readable only by the owner. Creates missing directories,
/// and keeps an existing file.
pub fn write_private(path: &Path, content: &[u8]) -> Result<(), HomeError> {
    let _visit = visit(path)?;
    stage_private(path, content)?;
    commit(path)
}

/// Like [`write_private`], but leaves a file in a cache to the next commit of its home, such as that of the entry that names it.
pub fn stage_private(path: &Path, content: &[u8]) -> Result<(), HomeError> {
    let directory = path.parent().unwrap_or(path);
    if !directory.exists() {
        access::create_private_directories(directory)
            .map_err(|cause| io_error("create", directory, cause))?;
        // Sync the parents of new directories as well.
        for made in directory.ancestors().skip(1).take(2) {
            sync_directory(made)?;
        }
    }
    write_once(path, || Ok(Zeroizing::new(content.to_vec())))
}

pub(super) fn visit(path: &Path) -> Result<Visit, HomeError> {
    backing::visit(path).map_err(|cause| io_error("read", path, cause))
}

pub(super) fn commit(path: &Path) -> Result<(), HomeError> {
    backing::commit(path).map_err(|cause| io_error("write", path, cause))
}

/// Makes the list of files in a directory durable. A cache still needs a [`commit`].
pub(super) fn sync_directory(path: &Path) -> Result<(), HomeError> {
    let path = if path.as_os_str().is_empty() {
        Path::new(".")
    } else {
        path
    };
    backing::sync_directory_before(path).map_err(|cause| io_error("sync", path, cause))
}

/// Reads a small file, after checking that only its owner has access.
pub(super) fn read_secret(path: &Path) -> Result<Zeroizing<Vec<u8>>, HomeError> {
    check_private(path, 0o600)?;
    read_bounded(path).map_err(|cause| io_error("read", path, cause))
}

/// Reads a secret of 32 bytes, and creates it if it is missing. Servers that do so at once get the same one.
pub fn read_or_create_seed(path: &Path) -> Result<Zeroizing<[u8; 32]>, HomeError> {
    if !path.exists() {
        let _lease = Lease::wait(&path.with_extension("lock"))
            .map_err(|cause| io_error("lock", path, cause))?;
        write_private(path, &random()?)?;
    }
    read_seed(path)
}

/// Reads a secret of 32 bytes.
pub fn read_seed(path: &Path) -> Result<Zeroizing<[u8; 32]>, HomeError> {
    let bytes = read_secret(path)?;
    let mut seed = Zeroizing::new([0; 32]);
    if bytes.len() != seed.len() {
        return Err(HomeError::Damaged {
            path: path.to_owned(),
        });
    }
    seed.copy_from_slice(&bytes);
    Ok(seed)
}

/// Reads the first [`SECRET_FILE_SIZE_MAX`] bytes of a file.
pub(super) fn read_bounded(path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    let file = std::fs::File::open(path)?;
    let mut bytes = Zeroizing::new(Vec::with_capacity(SECRET_FILE_SIZE_MAX as usize));
    io::Read::read_to_end(&mut io::Read::take(file, SECRET_FILE_SIZE_MAX), &mut bytes)?;
    Ok(bytes)
}

/// Checks that a file or directory belongs to the user that this program runs as.
pub(super) fn check_owner(path: &Path, metadata: &Metadata) -> Result<(), HomeError> {
    let owner = Status::from(metadata).user;
    if owner == users::id() {
        return Ok(());
    }
    Err(HomeError::Owner {
        path: path.to_owned(),
        owner,
    })
}

/// Takes all rights to a directory from other users. Some file systems ignore that, and must not get the keys.
pub(super) fn make_private(path: &Path) -> Result<(), HomeError> {
    access::set_mode(path, 0o700).map_err(|cause| io_error("protect", path, cause))?;
    match check_private(path, 0o700) {
        Err(HomeError::Permissions { path, .. }) => Err(HomeError::NoPermissions { path }),
        checked => checked,
    }
}

/// Checks that a file or directory belongs to this user, and that nobody else has access to it.
pub(super) fn check_private(path: &Path, wanted: u32) -> Result<(), HomeError> {
    let metadata = std::fs::metadata(path).map_err(|cause| io_error("read", path, cause))?;
    check_owner(path, &metadata)?;
    let mode = access::mode(path).map_err(|cause| io_error("read", path, cause))?;
    if mode & 0o077 == 0 {
        return Ok(());
    }
    Err(HomeError::Permissions {
        path: path.to_owned(),
        mode,
        wanted,
    })
}
