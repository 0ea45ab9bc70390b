//! Code shared by the source and the target of file trees: tar limits, times, pax records, owner names, and
//! opening directories without following symlinks.
//!
//! The archives use the GNU format: long names are in `L` and `K` entries, as raw bytes without a charset,
//! and sparse files in `S` entries. Pax records only contain what GNU headers cannot: times in nanoseconds
//! and extended attributes. GNU tar and libarchive can read this combination.

pub(crate) mod owners;
pub(crate) mod pax;

/// Maximum size of a path or link target in bytes, as in Linux.
pub(crate) const PATH_SIZE_MAX: usize = 4095;
/// Maximum size of a file name in bytes, as in Linux.
pub(crate) const NAME_SIZE_MAX: usize = 255;
/// Maximum number of extents in a sparse file.
pub(crate) const EXTENTS_MAX: usize = 1 << 16;
/// Size of a tar block in bytes.
pub(crate) const BLOCK_SIZE: usize = 512;

/// Time in seconds since 1970, plus nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp {
    pub seconds: i64,
    pub nanos: u32,
}

/// Continuous data in a sparse file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Extent {
    pub(crate) offset: u64,
    pub(crate) len: u64,
}

/// Returns the number of bytes needed to pad `len` bytes to whole blocks.
pub(crate) fn padding(len: u64) -> usize {
    let block = BLOCK_SIZE as u64;
    usize::try_from((block - len % block) % block).expect("less than a block")
}
