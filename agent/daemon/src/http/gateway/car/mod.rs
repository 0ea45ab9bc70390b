//! Creates CARs of public content step by step: depth first, each block once, with verification.

use std::sync::Arc;

use cid::Cid;
use network::shared_blocks::{LoadError, Public, SharedBlocks};
use protocol::{
    block::{Block, HASH_IDENTITY},
    car::{header_bytes, section_bytes},
    gateway::{ByteRange, CarRequest, Refusal, Scope},
    unixfs::{File, Node, NodeError, Slot, slot_of},
};

use super::super::limits::{CAR_LINKS_MAX, CAR_REVISITS_MAX, CAR_STEP_SIZE};

/// Reason why a CAR is aborted.
#[derive(Debug, thiserror::Error)]
pub(super) enum CarFailure {
    #[error("cannot read block {cid}")]
    Load {
        cid: Cid,
        #[source]
        cause: LoadError,
    },
    /// The block does not exist or is no longer public.
    #[error("block {cid} is missing")]
    Missing { cid: Cid },
    #[error("cannot follow the links of block {cid}")]
    Node {
        cid: Cid,
        #[source]
        cause: NodeError,
    },
    /// The walk exceeds its limits for memory or time.
    #[error("the DAG has too many links")]
    Shape,
}

/// Running walk over a DAG.
#[derive(Debug)]
pub(super) struct Walk {
    shared_blocks: Arc<SharedBlocks>,
    /// Public blocks at the start of the walk. Their indices are the bit positions in `sent`.
    public: Public,
    sent: Vec<u64>,
    /// Blocks to visit, in reverse order.
    todo: Vec<(Cid, Selection)>,
    revisits: usize,
    header: Option<Vec<u8>>,
}

/// Part of a DAG to send.
#[derive(Clone, Copy, Debug)]
enum Selection {
    /// Only the block itself.
    Block,
    /// The whole directory or file, or a part of the file.
    Entity(Option<ByteRange>),
    /// All shards of a directory.
    Shards,
    /// The blocks of a part of a file, given by its first and last byte.
    Part(u64, u64),
    /// All blocks below.
    All,
}

impl Walk {
    /// Starts a walk. Reads the blocks on the path.
    ///
    /// # Errors
    /// The path leads to no public block, or a block on it cannot be read.
    pub(super) fn begin(
        shared_blocks: &Arc<SharedBlocks>,
        ask: &CarRequest,
    ) -> Result<Self, Refusal> {
        let public = shared_blocks.public_blocks();
        let (mut todo, end) = follow(&public, ask)?;
        todo.reverse();
        let take = match ask.scope {
            Scope::Block => Selection::Block,
            Scope::Entity(range) => Selection::Entity(range),
            Scope::All => Selection::All,
        };
        todo.insert(0, (end, take));
        Ok(Self {
            shared_blocks: shared_blocks.clone(),
            sent: vec![0; public.count().div_ceil(64)],
            public,
            todo,
            revisits: 0,
            header: Some(header_bytes(&[ask.root])),
        })
    }

    /// Returns the next bytes of the CAR, or no bytes at its end.
    ///
    /// # Errors
    /// A block is missing, damaged or not a valid node. The CAR sent so far is incomplete.
    pub(super) fn step(&mut self) -> Result<Vec<u8>, CarFailure> {
        let mut out = self.header.take().unwrap_or_default();
        while out.len() < CAR_STEP_SIZE {
            let Some((cid, take)) = self.todo.pop() else {
                break;
            };
            self.visit(cid, take, &mut out)?;
        }
        Ok(out)
    }

    fn visit(&mut self, cid: Cid, take: Selection, out: &mut Vec<u8>) -> Result<(), CarFailure> {
        if is_identity(&cid) {
            // The CID contains the content.
            return Ok(());
        }
        let number = self.public.number(&cid);
        let number = number.ok_or(CarFailure::Missing { cid })?;
        let (word, bit) = (number / 64, 1 << (number % 64));
        let is_first = self.sent[word] & bit == 0;
        self.sent[word] |= bit;
        if !is_first {
            self.revisits += 1;
            // This visit may need other parts of the file than the first one.
            if !matches!(take, Selection::Part(..)) {
                return Ok(());
            }
            if self.revisits > CAR_REVISITS_MAX {
                return Err(CarFailure::Shape);
            }
        }
        // Check access again, because it may have been revoked since the walk began.
        let block =
            load(&self.shared_blocks.public_blocks(), &cid)?.ok_or(CarFailure::Missing { cid })?;
        if is_first {
            out.extend_from_slice(&section_bytes(&cid, block.bytes().len()));
            out.extend_from_slice(block.bytes());
        }
        let below = below(&block, take).map_err(|cause| CarFailure::Node { cid, cause })?;
        if self.todo.len() + below.len() > CAR_LINKS_MAX {
            return Err(CarFailure::Shape);
        }
        self.todo.extend(below.into_iter().rev());
        Ok(())
    }
}

fn load(public: &Public, cid: &Cid) -> Result<Option<Block>, CarFailure> {
    let cid = *cid;
    public
        .load(&cid)
        .map_err(|cause| CarFailure::Load { cid, cause })
}

fn is_identity(cid: &Cid) -> bool {
    cid.hash().code() == HASH_IDENTITY
}

/// Resolves a path. Returns its blocks in order, and the CID at its end.
fn follow(public: &Public, ask: &CarRequest) -> Result<(Vec<(Cid, Selection)>, Cid), Refusal> {
    let (mut way, mut at, mut depth) = (Vec::new(), ask.root, 0);
    let mut names = ask.path.iter();
    let mut name = names.next();
    loop {
        if is_identity(&at) && at == ask.root && name.is_none() {
            return Ok((way, at));
        }
        let block = read(public, &at)?.ok_or(Refusal::NOT_FOUND)?;
        let Some(wanted) = name else {
            check_end(&block, ask.scope)?;
            return Ok((way, at));
        };
        let (next, is_entry) = match Node::decode(&block).map_err(|_| UNKNOWN_NODE)? {
            Node::Directory(entries) => (entry(&entries, wanted), true),
            Node::Shard(slots) => match slot(&slots, wanted, depth) {
                Some(Slot::Entry(entry)) => (Some(entry.cid), true),
                Some(Slot::Shard(link)) => (Some(link.cid), false),
                None => (None, true),
            },
            Node::Raw | Node::File(_) => (None, true),
        };
        way.push((at, Selection::Block));
        at = next.ok_or(Refusal::NOT_FOUND)?;
        if is_entry {
            name = names.next();
            depth = 0;
        } else {
            depth += 1;
        }
    }
}

fn entry(entries: &[protocol::unixfs::Entry], name: &str) -> Option<Cid> {
    let found = entries.binary_search_by(|entry| entry.name.as_str().cmp(name));
    found.ok().map(|at| entries[at].cid)
}

fn slot<'a>(slots: &'a [(u8, Slot)], name: &str, depth: usize) -> Option<&'a Slot> {
    let index = slot_of(name, depth)?;
    let at = slots
        .binary_search_by_key(&index, |(index, _)| *index)
        .ok()?;
    match &slots[at].1 {
        Slot::Entry(entry) if entry.name != name => None,
        slot => Some(slot),
    }
}

const UNKNOWN_NODE: Refusal = Refusal {
    status: 501,
    reason: "only UnixFS directories and files are supported",
};

/// Checks the block at the end of the path, so that an unsupported one is reported before the CAR begins.
fn check_end(block: &Block, scope: Scope) -> Result<(), Refusal> {
    if scope != Scope::Block {
        Node::decode(block).map_err(|_| UNKNOWN_NODE)?;
    }
    Ok(())
}

fn read(public: &Public, cid: &Cid) -> Result<Option<Block>, Refusal> {
    public.load(cid).map_err(|error| {
        tracing::error!(%cid, %error, "cannot read a block");
        UNREADABLE
    })
}

pub(super) const UNREADABLE: Refusal = Refusal {
    status: 500,
    reason: "cannot read the block",
};

/// Returns the blocks to send below a block.
fn below(block: &Block, take: Selection) -> Result<Vec<(Cid, Selection)>, NodeError> {
    if matches!(take, Selection::Block) {
        return Ok(Vec::new());
    }
    Ok(match (Node::decode(block)?, take) {
        (Node::Raw, _) | (Node::Directory(_), Selection::Entity(_) | Selection::Shards) => {
            Vec::new()
        }
        (Node::Shard(slots), Selection::Entity(_) | Selection::Shards) => {
            let shards = slots.into_iter().filter_map(|(_, slot)| match slot {
                Slot::Shard(link) => Some((link.cid, Selection::Shards)),
                Slot::Entry(_) => None,
            });
            shards.collect()
        }
        (Node::File(file), Selection::Entity(range)) => {
            let len = file.parts.iter().map(|part| part.len).sum();
            let whole = ByteRange { from: 0, to: None };
            match range.unwrap_or(whole).within(len) {
                Some((from, to)) => parts(&file, from, to),
                None => Vec::new(),
            }
        }
        (Node::File(file), Selection::Part(from, to)) => parts(&file, from, to),
        // A directory that is linked as a part of a file contains no bytes.
        (_, Selection::Part(..)) => Vec::new(),
        _ => {
            let links = network::links::links(block)?.into_iter();
            links.map(|link| (link.cid, Selection::All)).collect()
        }
    })
}

/// Returns the parts of a file that overlap with a byte range.
fn parts(file: &File, from: u64, to: u64) -> Vec<(Cid, Selection)> {
    let mut start = 0;
    let mut found = Vec::new();
    for part in &file.parts {
        let end = start + part.len;
        if part.len > 0 && start <= to && from < end {
            let (first, last) = (from.max(start) - start, to.min(end - 1) - start);
            found.push((part.link.cid, Selection::Part(first, last)));
        }
        start = end;
    }
    found
}

#[cfg(test)]
mod tests;
