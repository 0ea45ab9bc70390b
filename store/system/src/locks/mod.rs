//! Locks that exclude other locks, but no reads or writes. The system releases them when their file is closed, or its process ends.
//!
//! A lock belongs to an open file, so two of them exclude each other also in one process. A second lock of the same open file replaces the first.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::{fs::File, io};

#[cfg(unix)]
use self::unix as os;
#[cfg(windows)]
use self::windows as os;
use crate::OsError;
pub use os::{has_record_lock, open_directory, pass, receive, unlock};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    Shared,
    Exclusive,
}

/// Locked file that releases its lock when it is dropped.
///
/// Closing it would not be enough: while another thread starts a program, that process has a copy of each open file.
#[derive(Debug)]
pub struct Held(File);

impl Held {
    /// Takes over a file that is locked.
    #[must_use]
    pub fn new(file: File) -> Self {
        Self(file)
    }

    /// Returns `None` if another lock is in the way.
    pub fn try_take(file: File, access: Access) -> io::Result<Option<Self>> {
        Ok(try_lock(&file, access)?.then(|| Self(file)))
    }

    #[must_use]
    pub fn file(&self) -> &File {
        &self.0
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        unlock(&self.0);
    }
}

/// Waits for a lock.
pub fn lock(file: &File, access: Access) -> io::Result<()> {
    Ok(os::lock(file, access, Wait::Yes)?)
}

/// Returns false if another lock is in the way.
pub fn try_lock(file: &File, access: Access) -> io::Result<bool> {
    match os::lock(file, access, Wait::No) {
        Ok(()) => Ok(true),
        Err(OsError::WOULD_BLOCK) => Ok(false),
        Err(cause) => Err(cause.into()),
    }
}

/// Returns true if it has got a lock without waiting, and false after any failure.
#[must_use]
pub fn is_granted(file: &File, access: Access) -> bool {
    matches!(try_lock(file, access), Ok(true))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    Yes,
    No,
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::sockets;

    #[test]
    fn lock_excludes_other_locks_but_no_reader() {
        let directory = tempfile::tempdir().expect("creates");
        let path = directory.path().join("lock");
        fs::write(&path, "holder").expect("writes");
        let [first, second] = [(); 2].map(|()| File::open(&path).expect("opens"));
        assert!(is_granted(&first, Access::Shared) && is_granted(&second, Access::Shared));
        unlock(&second);
        assert!(is_granted(&first, Access::Exclusive) && is_granted(&first, Access::Exclusive));
        assert!(!try_lock(&second, Access::Shared).expect("tries"));
        assert_eq!(fs::read(&path).expect("reads"), b"holder");
        drop(first);
        lock(&second, Access::Exclusive).expect("locks");
    }

    #[test]
    fn held_lock_ends_although_a_copy_of_its_file_is_open() {
        let directory = tempfile::tempdir().expect("creates");
        let take = || Held::try_take(open_directory(directory.path())?, Access::Exclusive);
        let held = take().expect("tries").expect("is free");
        let _copy = held.file().try_clone().expect("copies");
        assert!(take().expect("tries").is_none());
        drop(held);
        assert!(take().expect("tries").is_some());
    }

    #[test]
    fn directory_is_locked_without_a_file_in_it() {
        let directory = tempfile::tempdir().expect("creates");
        let [first, second] = [(); 2].map(|()| open_directory(directory.path()).expect("opens"));
        assert!(is_granted(&first, Access::Exclusive) && !is_granted(&second, Access::Shared));
        assert_eq!(directory.path().read_dir().expect("lists").count(), 0);
    }

    #[test]
    fn connection_that_ends_or_brings_no_file_passes_no_lock() {
        let (mut sender, receiver) = sockets::pair().expect("connects");
        io::Write::write_all(&mut sender, b"L").expect("writes");
        drop(sender);
        for _ in 0..2 {
            assert!(receive(&receiver, "missing".as_ref()).is_err());
        }
    }

    #[test]
    fn passed_lock_outlives_its_sender() {
        let directory = tempfile::tempdir().expect("creates");
        let path = directory.path().join("lock");
        let file = File::create(&path).expect("creates");
        lock(&file, Access::Exclusive).expect("locks");
        let (sender, receiver) = sockets::pair().expect("connects");
        pass(&sender, &file).expect("passes");
        drop(file);
        let _received = receive(&receiver, &path).expect("receives");
        let third = File::open(&path).expect("opens");
        assert!(!is_granted(&third, Access::Shared));
    }
}
