//! The nodes of a log's tree that some consecutive entries determine, in memory.

use protocol::log::tree::{self, Edge, Hash, TreeError};

#[derive(Clone, Debug, Default)]
pub struct PartialTree {
    edge: Edge,
    /// For each level, the index of its first known node, and the hashes from there on.
    levels: Vec<(u64, Vec<Hash>)>,
}

impl PartialTree {
    /// Begins before the entry `first`. A verified range proof begins with the subtrees to the left of that entry.
    pub fn before(first: u64, range_proof: &[Hash]) -> Result<Self, TreeError> {
        let mut tree = Self::default();
        let levels = (0..64_u8).rev().filter(|level| (first >> level) & 1 == 1);
        for (level, hash) in levels.zip(range_proof) {
            tree.push_node(level, *hash)?;
        }
        Ok(tree)
    }

    pub fn push(&mut self, leaf: Hash) -> Result<(), TreeError> {
        self.push_node(0, leaf)
    }

    /// Returns the root that the log had at a size, if its nodes are known.
    #[must_use]
    pub fn root(&self, size: u64) -> Option<Hash> {
        tree::root(size, |level, index| self.node(level, index)).ok()
    }

    pub(crate) fn node(&self, level: u8, index: u64) -> Result<Hash, TreeError> {
        let find = || {
            let (first, hashes) = self.levels.get(usize::from(level))?;
            hashes
                .get(usize::try_from(index.checked_sub(*first)?).ok()?)
                .copied()
        };
        find().ok_or(TreeError::BeyondTree {
            index,
            size: self.edge.size(),
        })
    }

    fn push_node(&mut self, level: u8, node: Hash) -> Result<(), TreeError> {
        let levels = &mut self.levels;
        self.edge.push_node_with(level, node, |level, index, hash| {
            let level = usize::from(level);
            levels.resize_with(levels.len().max(level + 1), Default::default);
            let (first, hashes) = &mut levels[level];
            if hashes.is_empty() {
                *first = index;
            }
            hashes.push(*hash);
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_proof_gives_each_root_within_its_range() {
        let leaf = |index: u64| tree::leaf_hash(&index.to_be_bytes());
        let mut whole = PartialTree::default();
        for index in 0..21 {
            whole.push(leaf(index)).expect("has room");
        }
        for first in 0..19 {
            let proof = tree::prove_range(first..19, 21, |level, index| whole.node(level, index))
                .expect("proves");
            let mut part = PartialTree::before(first, &proof).expect("begins");
            for index in first..19 {
                part.push(leaf(index)).expect("has room");
                assert_eq!(
                    part.root(index + 1),
                    Some(whole.root(index + 1).expect("is known"))
                );
            }
            assert_eq!(part.root(20), None);
        }
    }
}
