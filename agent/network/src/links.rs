//! Links of UnixFS blocks.

use cid::Cid;
use protocol::{
    block::{Block, CODEC_RAW},
    unixfs::{Link, Node, NodeError, Slot},
};

/// Returns the links of a block, in order. Raw blocks have none.
///
/// # Errors
/// The block is not a valid UnixFS node.
pub fn links(block: &Block) -> Result<Vec<Link>, NodeError> {
    links_except(block, None)
}

/// Returns the links of a block like [`links`], without the directory entry named `left_out`.
///
/// # Errors
/// The block is not a valid UnixFS node.
pub fn links_except(block: &Block, left_out: Option<&str>) -> Result<Vec<Link>, NodeError> {
    let link = |entry: protocol::unixfs::Entry| Link {
        cid: entry.cid,
        tsize: entry.tsize,
    };
    Ok(match Node::decode(block)? {
        Node::Raw => Vec::new(),
        Node::Directory(entries) => {
            let taken = |entry: &protocol::unixfs::Entry| Some(entry.name.as_str()) != left_out;
            entries.into_iter().filter(taken).map(link).collect()
        }
        Node::Shard(slots) => slots
            .into_iter()
            .map(|(_, slot)| match slot {
                Slot::Entry(entry) => link(entry),
                Slot::Shard(shard) => shard,
            })
            .collect(),
        Node::File(file) => file.parts.into_iter().map(|part| part.link).collect(),
    })
}

/// Returns the size of a linked block in bytes, if the link states it. A size of 0 means that it is unknown.
pub fn size(link: &Link) -> Option<u32> {
    let is_stated = link.cid.codec() == CODEC_RAW && link.tsize > 0;
    is_stated.then(|| u32::try_from(link.tsize).ok()).flatten()
}

/// Returns the first half of a block's digest. 16 bytes are enough to tell blocks apart, and use half the
/// memory.
pub fn short_digest(cid: &Cid) -> Option<[u8; 16]> {
    protocol::block::digest_of(cid)?.first_chunk().copied()
}

#[cfg(test)]
mod tests {
    use protocol::block::raw_cid;

    use super::*;

    #[test]
    fn ignores_missing_and_impossible_sizes() {
        let link = |tsize| Link {
            cid: raw_cid(&[1; 32]),
            tsize,
        };
        assert_eq!(
            [0, 7, 1 << 40].map(|tsize| size(&link(tsize))),
            [None, Some(7), None]
        );
    }
}
