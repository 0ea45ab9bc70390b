//! Finds all blocks below roots, without keys.

use std::collections::HashSet;

use cid::Cid;
use protocol::{
    block::{Block, CODEC_DAG_PB, digest_of},
    unixfs::{Node, Slot},
};
use store::{DigestSet, ShortDigest, Store};

use super::PruneError;

/// Blocks below some roots. Directories that several of them contain are read once.
pub(super) struct Reachable<'a> {
    store: &'a Store,
    /// Directories and file nodes below which everything was found.
    nodes: HashSet<ShortDigest>,
    /// Blocks that were found since this was last taken.
    pub(super) blocks: DigestSet,
}

impl<'a> Reachable<'a> {
    pub(super) fn new(store: &'a Store) -> Self {
        Self {
            store,
            nodes: HashSet::new(),
            blocks: DigestSet::default(),
        }
    }

    /// Adds a root and all blocks below it. Returns the first directory that is missing or damaged, so that the blocks
    /// below it are unknown.
    pub(super) fn add(&mut self, root: &Cid) -> Result<Option<Cid>, PruneError> {
        let mut damaged = None;
        let mut inserted = Vec::new();
        let mut todo = vec![*root];
        while let Some(cid) = todo.pop() {
            let Some(short) = short(&cid) else {
                continue;
            };
            if cid.codec() != CODEC_DAG_PB {
                self.blocks.insert(short).map_err(PruneError::Temporary)?;
            } else if self.nodes.insert(short) {
                inserted.push(short);
                self.blocks.insert(short).map_err(PruneError::Temporary)?;
                match links(self.store, &cid)? {
                    Some(links) => todo.extend(links),
                    None => {
                        damaged.get_or_insert(cid);
                    }
                }
            }
        }
        if damaged.is_some() {
            // Another root that contains any of these must find the damage as well.
            for node in &inserted {
                self.nodes.remove(node);
            }
        }
        Ok(damaged)
    }
}

/// Returns the blocks that a directory or file node links to, or `None` if it is missing or damaged.
pub(super) fn links(store: &Store, cid: &Cid) -> Result<Option<Vec<Cid>>, PruneError> {
    let block = store.get(cid)?.and_then(|block| block.verify().ok());
    Ok(block.as_ref().and_then(links_of))
}

fn links_of(block: &Block) -> Option<Vec<Cid>> {
    Some(match Node::decode(block).ok()? {
        Node::Raw => Vec::new(),
        Node::Directory(entries) => entries.into_iter().map(|entry| entry.cid).collect(),
        Node::Shard(slots) => (slots.into_iter())
            .map(|(_, slot)| match slot {
                Slot::Entry(entry) => entry.cid,
                Slot::Shard(link) => link.cid,
            })
            .collect(),
        Node::File(file) => file.parts.into_iter().map(|part| part.link.cid).collect(),
    })
}

pub(super) fn short(cid: &Cid) -> Option<ShortDigest> {
    digest_of(cid)?.first_chunk().copied()
}
