use std::{
    fs::File,
    io::{self, Read, Write},
    path::Path,
};

use super::{Access, Wait, try_lock};
use crate::{OsError, Status, access, sockets::Stream, users, windows};

/// A lock on Windows forbids reading and writing its bytes, so this one is far beyond the end of any file.
const LOCKED_BYTE: u64 = 1 << 62;
/// Bytes that SQLite locks in a database, and in its `-shm` file: the offset and the length.
const SQLITE_RANGES: [(u64, u32); 2] = [(1 << 30, 512), (120, 9)];

pub(super) fn lock(file: &File, access: Access, wait: Wait) -> Result<(), OsError> {
    // Otherwise an earlier lock of this file would be in the way.
    unlock(file);
    let request = windows::LockRequest {
        is_exclusive: access == Access::Exclusive,
        waits: wait == Wait::Yes,
    };
    Ok(windows::lock(file, (LOCKED_BYTE, 1), request)?)
}

/// Releases a lock, if the file has one.
pub fn unlock(file: &File) {
    windows::unlock(file, (LOCKED_BYTE, 1));
}

/// Returns a file whose locks are those of a directory.
///
/// Windows cannot lock a directory, and a file in it would be taken for its content. So the file is in a folder of the user.
pub fn open_directory(path: impl AsRef<Path>) -> io::Result<File> {
    let (device, inode) = Status::of(path)?.id();
    let folder = users::cache_folder().unwrap_or_else(std::env::temp_dir);
    let folder = folder.join("souverain-locks");
    access::create_private_directories(&folder)?;
    File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(folder.join(format!("{device:x}-{inode:x}")))
}

/// Returns true if another connection has locked a part of a file in the way of SQLite.
#[must_use]
pub fn has_record_lock(file: &File) -> bool {
    let request = windows::LockRequest {
        is_exclusive: true,
        waits: false,
    };
    SQLITE_RANGES.into_iter().any(|range| {
        let locked = windows::lock(file, range, request);
        let locked = locked.map(|()| windows::unlock(file, range));
        locked.is_err_and(|cause| OsError::WOULD_BLOCK.is(&cause))
    })
}

/// Releases an exclusive lock, and tells another process to take it. A third process can be faster.
pub fn pass(mut to: &Stream, file: &File) -> io::Result<()> {
    unlock(file);
    to.write_all(b"L")
}

/// Receives the lock of the file at a path from [`pass`].
pub fn receive(mut from: &Stream, path: &Path) -> io::Result<File> {
    from.read_exact(&mut [0])?;
    let file = access::private_file().read(true).open(path)?;
    if try_lock(&file, Access::Exclusive)? {
        Ok(file)
    } else {
        Err(OsError::WOULD_BLOCK.into())
    }
}
