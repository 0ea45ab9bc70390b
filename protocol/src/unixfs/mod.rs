//! UnixFS directories and files, as public dag-pb blocks.
//!
//! The CIDs follow the `unixfs-v1-2025` profile (IPIP-499): CIDv1, SHA-256, raw leaves of 1 MiB, files with up to
//! 1,024 links per node. Directories are sharded above 16 KiB instead of 256 KiB, so that a new entry rewrites little.
//! The names in a snapshot are defined in [`crate::snapshot`].

use cid::Cid;

mod directory;
mod file;
mod folder;
mod node;
mod wire;

pub use directory::{directory, directory_sharded_above};
pub use file::file;
pub use folder::folder;
pub use node::{File, Node, Part, Slot};

use directory::slot_index;
pub(crate) use directory::{basic_len, link_len, name_hash};

/// Maximum size in bytes of a directory that is not sharded.
pub const DIRECTORY_SIZE_MAX: usize = 16 << 10;
/// Maximum length of an entry name in bytes.
pub const NAME_LEN_MAX: usize = 255;
/// Number of slots in a shard.
pub const FANOUT: usize = 256;
/// Maximum number of nested shards, which is the number of bytes in the 64-bit hash of a name.
pub const SHARD_DEPTH_MAX: usize = 8;
/// Maximum number of links in a file node.
pub const FILE_WIDTH: usize = 1024;

/// Link to a block and everything below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    pub cid: Cid,
    /// Size of the block and all blocks below it, in bytes (Tsize in dag-pb).
    pub tsize: u64,
}

/// Named link in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub name: String,
    pub cid: Cid,
    /// Size of the block and all blocks below it, in bytes (Tsize in dag-pb).
    pub tsize: u64,
}

/// Returns the slot for a name in a shard that has `depth` shards above it. Returns `None` if `depth` is too large.
#[must_use]
pub fn slot_of(name: &str, depth: usize) -> Option<u8> {
    (depth < SHARD_DEPTH_MAX).then(|| slot_index(name_hash(name), depth))
}

/// Errors of building a directory or a file.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The name is empty, too long, `.` or `..`, or contains a slash or NUL.
    #[error("{name:?} cannot be the name of a directory entry")]
    Name { name: String },
    #[error("two entries are named {name:?}")]
    Duplicate { name: String },
    /// Two names in a sharded directory have the same 64-bit hash.
    #[error("the names {first:?} and {second:?} collide")]
    Collision { first: String, second: String },
    /// The file has no leaves. An empty file needs one empty leaf.
    #[error("a file must have at least one leaf")]
    NoLeaves,
    /// The sum of the sizes exceeds 64 bits.
    #[error("the sum of the sizes is out of range")]
    Overflow,
}

/// Errors of decoding a UnixFS node.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error("codec {codec:#x} is neither raw nor dag-pb")]
    Codec { codec: u64 },
    /// The protobuf message is truncated, not canonical, or has unknown fields.
    #[error("malformed dag-pb: {what}")]
    Wire { what: &'static str },
    /// The protobuf message is well-formed, but not a valid UnixFS node.
    #[error("malformed UnixFS node: {what}")]
    Shape { what: &'static str },
}

pub(crate) fn total_size(own: usize, links: impl Iterator<Item = u64>) -> Option<u64> {
    links
        .into_iter()
        .try_fold(own as u64, |sum, tsize| sum.checked_add(tsize))
}

#[cfg(test)]
mod tests;
