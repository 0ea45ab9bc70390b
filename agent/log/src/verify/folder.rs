//! Logs in content-addressed storage: the folder that `log publish` makes, and archives of old entries.

use cid::Cid;
use protocol::{
    block::UnverifiedBlock,
    unixfs::{Entry, Node, SHARD_DEPTH_MAX, Slot},
};
use snapshot::blocks::{Blocks, BlocksError};

/// Name of the signed checkpoint in a folder of a log.
pub(super) const CHECKPOINT: &str = "checkpoint";

/// Maximum number of nodes that one directory can consist of.
const NODES_MAX: usize = 1 << 18;

/// A folder of a log, as UnixFS nodes in blocks.
#[derive(Clone, Copy, Debug)]
pub struct LogFolder<'a> {
    blocks: &'a dyn Blocks,
    root: Cid,
}

impl<'a> LogFolder<'a> {
    /// Returns the folder at `root` if it has the names that a folder of a log has.
    ///
    /// # Errors
    /// The store or the file cannot be read.
    pub fn find(blocks: &'a dyn Blocks, root: Cid) -> Result<Option<Self>, BlocksError> {
        let folder = Self { blocks, root };
        let names = folder.list(&root)?.unwrap_or_default();
        let has = |name: &str| names.iter().any(|entry| entry.name == name);
        Ok((has(CHECKPOINT) && has("tile")).then_some(folder))
    }

    pub(super) fn root(&self) -> &Cid {
        &self.root
    }

    /// Returns true if the folder holds old entries only, without the tiles of hashes that prove them.
    ///
    /// # Errors
    /// The store or the file cannot be read.
    pub fn is_archive(&self) -> Result<bool, BlocksError> {
        Ok(self.find_file("tile/0")?.is_none())
    }

    pub(super) fn file(&self, path: &str) -> Result<Option<Vec<u8>>, BlocksError> {
        match self.find_file(path)? {
            Some(cid) => self.read(&cid),
            None => Ok(None),
        }
    }

    /// Returns the content of a block, or `None` if it is missing or damaged.
    pub(super) fn read(&self, cid: &Cid) -> Result<Option<Vec<u8>>, BlocksError> {
        let block = self.blocks.block(cid)?.map(UnverifiedBlock::verify);
        Ok(block.and_then(Result::ok).map(|block| block.into_bytes()))
    }

    fn find_file(&self, path: &str) -> Result<Option<Cid>, BlocksError> {
        let mut cid = self.root;
        for name in path.split('/') {
            let entries = self.list(&cid)?;
            let Some(entry) = entries
                .unwrap_or_default()
                .into_iter()
                .find(|entry| entry.name == name)
            else {
                return Ok(None);
            };
            cid = entry.cid;
        }
        Ok(Some(cid))
    }

    /// Returns the entries of a directory, or `None` if a part of it is missing or damaged.
    fn list(&self, cid: &Cid) -> Result<Option<Vec<Entry>>, BlocksError> {
        let mut entries = Vec::new();
        let mut nodes = vec![(*cid, 0)];
        let mut seen = 0;
        while let Some((cid, depth)) = nodes.pop() {
            seen += 1;
            let block = self.blocks.block(&cid)?.map(UnverifiedBlock::verify);
            let node = block.and_then(Result::ok).map(|block| Node::decode(&block));
            match node {
                Some(Ok(Node::Directory(found))) if depth == 0 => entries = found,
                Some(Ok(Node::Shard(slots))) if depth < SHARD_DEPTH_MAX && seen <= NODES_MAX => {
                    for (_, slot) in slots {
                        match slot {
                            Slot::Entry(entry) => entries.push(entry),
                            Slot::Shard(link) => nodes.push((link.cid, depth + 1)),
                        }
                    }
                }
                _ => return Ok(None),
            }
        }
        Ok(Some(entries))
    }

    /// Returns the entries of a directory, without any if there is no such directory, or `None` if it is damaged.
    pub(super) fn entries_of(&self, directory: &str) -> Result<Option<Vec<Entry>>, BlocksError> {
        match self.find_file(directory)? {
            Some(cid) => self.list(&cid),
            None => Ok(Some(Vec::new())),
        }
    }
}
