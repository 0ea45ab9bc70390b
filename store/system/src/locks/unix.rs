use std::{
    fs::File,
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    os::fd::AsFd,
    path::Path,
};

use rustix::{
    fs::{FlockOperation, flock},
    io::retry_on_intr,
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
    },
    process::{FlockType, fcntl_getlk},
};

use super::{Access, Wait};
use crate::{OsError, sockets::Stream};

/// Byte that is sent together with a descriptor.
const CARRIER: u8 = b'L';
#[cfg(target_os = "linux")]
const FLAGS: (SendFlags, RecvFlags) = (SendFlags::NOSIGNAL, RecvFlags::CMSG_CLOEXEC);
#[cfg(not(target_os = "linux"))]
const FLAGS: (SendFlags, RecvFlags) = (SendFlags::empty(), RecvFlags::empty());

pub(super) fn lock(file: &File, access: Access, wait: Wait) -> Result<(), OsError> {
    let operation = match (access, wait) {
        (Access::Shared, Wait::Yes) => FlockOperation::LockShared,
        (Access::Exclusive, Wait::Yes) => FlockOperation::LockExclusive,
        (Access::Shared, Wait::No) => FlockOperation::NonBlockingLockShared,
        (Access::Exclusive, Wait::No) => FlockOperation::NonBlockingLockExclusive,
    };
    Ok(retry_on_intr(|| flock(file, operation))?)
}

/// Releases a lock, also for the copies of its descriptor. After a failure, closing the file does that.
pub fn unlock(file: &File) {
    let _ = flock(file, FlockOperation::Unlock);
}

/// Returns a file whose locks are those of a directory.
pub fn open_directory(path: impl AsRef<Path>) -> io::Result<File> {
    // The dot refuses a named pipe, which would block.
    File::open(path.as_ref().join("."))
}

/// Returns true if another process has locked a part of a file in the way of SQLite.
#[must_use]
pub fn has_record_lock(file: &File) -> bool {
    fcntl_getlk(file, &FlockType::WriteLock.into()).is_ok_and(|lock| lock.is_some())
}

/// Sends the descriptor that holds an exclusive lock, so that no third process can take the lock in between.
pub fn pass(to: &Stream, file: &File) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    let descriptors = [file.as_fd()];
    if !ancillary.push(SendAncillaryMessage::ScmRights(&descriptors)) {
        return Err(io::Error::other("there is no room for a descriptor"));
    }
    sendmsg(to, &[IoSlice::new(&[CARRIER])], &mut ancillary, FLAGS.0)?;
    Ok(())
}

/// Receives the lock of the file at a path from [`pass`].
pub fn receive(from: &Stream, _path: &Path) -> io::Result<File> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut ancillary = RecvAncillaryBuffer::new(&mut space);
    let mut byte = [0];
    let slices = &mut [IoSliceMut::new(&mut byte)];
    let len = recvmsg(from, slices, &mut ancillary, FLAGS.1)?.bytes;
    let found = ancillary.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    let found = found.filter(|_| len == 1 && byte == [CARRIER]);
    let file = File::from(found.ok_or(io::ErrorKind::UnexpectedEof)?);
    #[cfg(not(target_os = "linux"))]
    rustix::io::fcntl_setfd(&file, rustix::io::FdFlags::CLOEXEC)?;
    Ok(file)
}
