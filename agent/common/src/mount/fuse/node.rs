//! Numbers and attributes of inodes.
//!
//! A number consists of a node, such as a file tree, and an item in it, such as the place of a file in its archive. Only nodes
//! take memory, however many files the kernel knows.

use std::{collections::HashMap, sync::Mutex, time::SystemTime};

use cid::Cid;
use fuser::{Errno, FileAttr, FileType, INodeNo};
use snapshot::seeking::lock;
use system::users;

use crate::Error;

/// Number of low bits for the node. The others are enough for an archive of 512 TiB.
const NODE_BITS: u32 = 24;
/// Size in bytes of the reads that programs should make.
const READ_SIZE: u32 = 128 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Node {
    Root,
    Ids,
    Tags,
    /// Links to all snapshots, or to those with a tag.
    Times(Option<String>),
    /// Symbolic link to a snapshot, from this depth below the root.
    Link(Cid, usize),
    Snapshot(Cid),
    /// File tree, by the number of its stream.
    Tree(Cid, usize),
    /// Directory with the tables of the source with this number.
    Database(Cid, usize),
    /// Tables in one generation of the erasures. The item is the number of the stream.
    Tables(Cid, u64),
}

/// Reason why a request fails.
pub(super) enum Failure {
    /// Ordinary answer, such as that a name does not exist.
    Code(Errno),
    /// Cause of an I/O error.
    Unreadable(Error),
}

pub(super) const NOT_FOUND: Failure = Failure::Code(Errno::ENOENT);

impl<E: Into<Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Unreadable(error.into())
    }
}

/// Function that takes the inode, position, kind and name of an entry of a directory. Returns true if it has no room for it.
pub(super) type AddEntry<'a> = dyn FnMut(INodeNo, u64, FileType, &[u8]) -> bool + 'a;

/// Nodes in the order of their numbers, and the number of each.
pub(super) struct Nodes(Mutex<(Vec<Node>, HashMap<Node, u64>)>);

impl Nodes {
    pub(super) fn new() -> Self {
        let numbers = HashMap::from([(Node::Root, INodeNo::ROOT.0)]);
        Self(Mutex::new((vec![Node::Root], numbers)))
    }

    pub(super) fn inode(&self, node: Node, item: u64) -> Result<INodeNo, Failure> {
        let (nodes, numbers) = &mut *lock(&self.0);
        let number = *numbers.entry(node).or_insert_with_key(|node| {
            nodes.push(node.clone());
            nodes.len() as u64
        });
        match item.checked_mul(1 << NODE_BITS) {
            Some(high) if number >> NODE_BITS == 0 => Ok(INodeNo(high | number)),
            _ => Err(Failure::Code(Errno::EOVERFLOW)),
        }
    }

    /// Returns the node and the item of an inode.
    pub(super) fn split(&self, INodeNo(inode): INodeNo) -> Result<(Node, u64), Failure> {
        let at = (inode % (1 << NODE_BITS)).checked_sub(1).ok_or(NOT_FOUND)?;
        let node = lock(&self.0).0.get(at as usize).cloned();
        Ok((node.ok_or(NOT_FOUND)?, inode >> NODE_BITS))
    }
}

impl Node {
    pub(super) fn root(&self) -> Option<Cid> {
        match *self {
            Self::Root | Self::Ids | Self::Tags | Self::Times(_) => None,
            Self::Link(root, _)
            | Self::Snapshot(root)
            | Self::Tree(root, _)
            | Self::Database(root, _)
            | Self::Tables(root, _) => Some(root),
        }
    }

    pub(super) fn kind(&self) -> FileType {
        match self {
            Self::Link(..) => FileType::Symlink,
            Self::Tables(..) => FileType::RegularFile,
            _ => FileType::Directory,
        }
    }
}

/// Returns the attributes of a private file of the user. A copy of it is writable.
pub(super) fn attributes(ino: INodeNo, kind: FileType, size: u64, time: SystemTime) -> FileAttr {
    FileAttr {
        ino,
        size,
        blocks: size.div_ceil(512),
        atime: time,
        mtime: time,
        ctime: time,
        crtime: time,
        kind,
        perm: match kind {
            FileType::Directory => 0o700,
            FileType::Symlink => 0o777,
            _ => 0o600,
        },
        // For a directory, this tells `find` that the number of subdirectories is unknown.
        nlink: 1,
        uid: users::id(),
        gid: users::group(),
        rdev: 0,
        blksize: READ_SIZE,
        flags: 0,
    }
}
