//! Holes in files, and advice to the cache. Only Linux uses either.

pub use os::{drop_cached, expect_sequential_reads, next_data, next_hole, punch};

#[cfg(target_os = "linux")]
mod os {
    use std::{fs::File, io};

    use rustix::{
        fs::{Advice, FallocateFlags, SeekFrom, fadvise, fallocate, seek},
        io::Errno,
    };

    /// Returns a part of a file to the file system. It reads as zeros afterwards.
    pub fn punch(file: &File, offset: u64, len: u64) -> io::Result<()> {
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        Ok(fallocate(file, flags, offset, len)?)
    }

    /// Returns the offset of the first data from `offset` on, or `None` if only a hole follows. Fails if the file system has no holes.
    pub fn next_data(file: &File, offset: u64) -> io::Result<Option<u64>> {
        match seek(file, SeekFrom::Data(offset)) {
            Err(Errno::NXIO) => Ok(None),
            found => Ok(Some(found?)),
        }
    }

    /// Returns the offset of the first hole from `offset` on, or the size of the file.
    pub fn next_hole(file: &File, offset: u64) -> io::Result<u64> {
        Ok(seek(file, SeekFrom::Hole(offset))?)
    }

    /// Asks the system to read a synced file from the disk the next time.
    pub fn drop_cached(file: &File) {
        let _only_advice = fadvise(file, 0, None, Advice::DontNeed);
    }

    pub fn expect_sequential_reads(file: &File) {
        let _only_advice = fadvise(file, 0, None, Advice::Sequential);
    }
}

#[cfg(not(target_os = "linux"))]
mod os {
    use std::{fs::File, io};

    pub fn punch(_file: &File, _offset: u64, _len: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn next_data(_file: &File, _offset: u64) -> io::Result<Option<u64>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn next_hole(_file: &File, _offset: u64) -> io::Result<u64> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn drop_cached(_file: &File) {}

    pub fn expect_sequential_reads(_file: &File) {}
}
