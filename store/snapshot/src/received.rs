//! Collects the roots of snapshots while files are received.

use std::collections::HashSet;

use cid::Cid;
use protocol::{block::Block, snapshot::MANIFEST, unixfs::Node};

/// Maximum number of roots to collect from files.
const ROOTS_MAX: usize = 1 << 16;

/// Roots of snapshots in received files.
#[derive(Debug, Default)]
pub struct ReceivedRoots {
    /// Roots in the headers of the files.
    pub(crate) named: Vec<Cid>,
    /// Directories that look like the root of a snapshot. The packs of a home name no roots.
    pub(crate) found: Vec<Cid>,
    pub(crate) seen: HashSet<Cid>,
}

impl ReceivedRoots {
    /// Adds the roots in the header of a file.
    pub(crate) fn add_named(&mut self, roots: &[Cid]) {
        for root in roots {
            if self.is_new(root) {
                self.named.push(*root);
            }
        }
    }

    /// Adds a directory if it looks like the root of a snapshot.
    pub(crate) fn add_if_root(&mut self, block: &Block) {
        if has_entries(block, &[MANIFEST]) && self.is_new(block.cid()) {
            self.found.push(*block.cid());
        }
    }

    /// Returns true if no root was received.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.seen.is_empty()
    }

    fn is_new(&mut self, root: &Cid) -> bool {
        self.seen.len() < ROOTS_MAX && self.seen.insert(*root)
    }
}

/// Returns true if a block is a directory with these entries.
pub(crate) fn has_entries(block: &Block, names: &[&str]) -> bool {
    let Ok(Node::Directory(entries)) = Node::decode(block) else {
        return false;
    };
    let has = |name: &&str| entries.iter().any(|entry| entry.name == *name);
    names.iter().all(has)
}
