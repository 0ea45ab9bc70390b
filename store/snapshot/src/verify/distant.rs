//! Saves requests and bytes when a snapshot is verified at a holder.

use std::{
    collections::HashSet,
    sync::{Mutex, MutexGuard},
};

use cid::Cid;
use protocol::{
    block::{Block, UnverifiedBlock, digest_of},
    snapshot::{OBJECTS, Object},
    unixfs::Node,
};

use super::{BlockReport, ContentReport, ListedBlocks, Sample, check_content, check_other_blocks};
use crate::{
    blocks::{Blocks, BlocksError},
    open::OpenSnapshot,
    progress::Progress,
};

/// Returns the results of [`check_blocks`](super::check_blocks) and [`check_content`]. Reads the segments only once if their
/// source checks them.
pub fn check_in_one_pass(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    sample: Option<&Sample>,
    progress: &Progress,
) -> Result<(BlockReport, ListedBlocks, ContentReport), BlocksError> {
    let root = &snapshot.root;
    let (_, listed) = check_other_blocks(blocks, root, None, &|_| true, progress)?;
    let recorder = Recorder {
        blocks,
        intact: Mutex::default(),
    };
    let content = check_content(&recorder, snapshot, &listed, sample, progress)?;
    let is_intact = |object: &Object| {
        recorder
            .intact()
            .contains(&(object.block, object.len as usize))
    };
    let (report, listed) = check_other_blocks(blocks, root, sample, &is_intact, progress)?;
    Ok((report, listed, content))
}

/// Announces the folders in `s/`, which a walk reads one by one.
pub(super) fn announce_folders(blocks: &dyn Blocks, path: &str, block: &Block) {
    if path == OBJECTS
        && let Ok(Node::Directory(folders)) = Node::decode(block)
    {
        blocks.prefetch(&Vec::from_iter(folders.iter().map(|folder| folder.cid)));
    }
}

/// Source that remembers the digests and lengths of the checked blocks that it has returned.
#[derive(Debug)]
struct Recorder<'a> {
    blocks: &'a dyn Blocks,
    intact: Mutex<HashSet<([u8; 32], usize)>>,
}

impl Recorder<'_> {
    fn intact(&self) -> MutexGuard<'_, HashSet<([u8; 32], usize)>> {
        self.intact.lock().expect("no panic while it is held")
    }
}

impl Blocks for Recorder<'_> {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        let block = self.blocks.block(cid)?;
        let checked = block.as_ref().filter(|_| self.is_checked());
        self.intact()
            .extend(digest_of(cid).zip(checked.map(|block| block.bytes.len())));
        Ok(block)
    }

    fn prefetch(&self, cids: &[Cid]) {
        self.blocks.prefetch(cids);
    }

    fn is_distant(&self) -> bool {
        self.blocks.is_distant()
    }

    fn is_checked(&self) -> bool {
        self.blocks.is_checked()
    }
}
