//! Reads the files of a flat UnixFS directory.

use std::collections::BTreeMap;

use cid::Cid;
use protocol::{
    block::Block,
    unixfs::{Entry, Node, Slot},
};
use snapshot::blocks::{Blocks, BlocksError};

use crate::in_place::PlaceBlocks;

/// Maximum number of blocks of a directory or a file, and of the entries of a directory.
const BLOCKS_MAX: usize = 1 << 12;
const ENTRIES_MAX: usize = 1 << 17;

#[derive(Debug)]
pub struct Directory {
    blocks: PlaceBlocks,
    pub(super) entries: BTreeMap<String, Entry>,
}

impl Directory {
    /// Returns `None` if a block is missing, or the root is not a directory.
    pub fn open(blocks: PlaceBlocks, root: Cid) -> Result<Option<Self>, BlocksError> {
        let mut entries: Vec<Entry> = Vec::new();
        let mut todo = vec![root];
        for _ in 0..BLOCKS_MAX {
            let Some(cid) = todo.pop() else {
                let entries = entries
                    .into_iter()
                    .map(|entry| (entry.name.clone(), entry))
                    .collect();
                return Ok(Some(Self { blocks, entries }));
            };
            match decode(&blocks, &cid)?.filter(|_| entries.len() <= ENTRIES_MAX) {
                Some((Node::Directory(found), _)) => entries.extend(found),
                Some((Node::Shard(slots), _)) => {
                    for (_, slot) in slots {
                        match slot {
                            Slot::Entry(entry) => entries.push(entry),
                            Slot::Shard(link) => todo.push(link.cid),
                        }
                    }
                }
                _ => break,
            }
        }
        Ok(None)
    }

    /// Returns `None` if the file is missing, incomplete, or larger than `size_max` bytes.
    pub fn read(&self, name: &str, size_max: u64) -> Result<Option<Vec<u8>>, BlocksError> {
        let Some(entry) = self.entries.get(name) else {
            return Ok(None);
        };
        let mut bytes = Vec::new();
        let mut todo = vec![entry.cid];
        for _ in 0..BLOCKS_MAX {
            let Some(cid) = todo.pop() else {
                return Ok(Some(bytes));
            };
            match decode(&self.blocks, &cid)? {
                Some((Node::Raw, block)) => bytes.extend_from_slice(block.bytes()),
                Some((Node::File(file), _)) => {
                    todo.extend(file.parts.iter().rev().map(|part| part.link.cid))
                }
                _ => break,
            }
            if bytes.len() as u64 > size_max || todo.len() > BLOCKS_MAX {
                break;
            }
        }
        Ok(None)
    }
}

fn decode(blocks: &PlaceBlocks, cid: &Cid) -> Result<Option<(Node, Block)>, BlocksError> {
    let block = blocks.block(cid)?.and_then(|block| block.verify().ok());
    Ok(block.and_then(|block| Some((Node::decode(&block).ok()?, block))))
}
