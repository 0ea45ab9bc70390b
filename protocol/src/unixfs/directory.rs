//! Builds directories, and splits large ones into shards.
//!
//! A sharded directory is a HAMT. The first byte of the murmur3-x64-64 hash of a name determines its slot. If
//! several names share a slot, the second byte determines their slots in a shard below, and so on. The shape
//! depends only on the names, so a change rewrites only the shards on the path to it.

use super::{BuildError, DIRECTORY_SIZE_MAX, Entry, Link, SHARD_DEPTH_MAX, Slot, node, total_size};
use crate::block::Block;

/// Length of a directory block without links.
const EMPTY_LEN: usize = 4;

/// Builds a directory and emits its blocks, the root last.
///
/// Needs 24 bytes of memory per entry, and a block per level of shards.
///
/// # Errors
/// Fails if a name is invalid or occurs twice, or if `emit` fails.
pub fn directory<E: From<BuildError>>(
    entries: Vec<Entry>,
    emit: &mut dyn FnMut(Block) -> Result<(), E>,
) -> Result<Link, E> {
    directory_sharded_above(DIRECTORY_SIZE_MAX, entries, emit)
}

/// Builds a directory as [`directory`] does, with another limit in bytes for a single block.
pub fn directory_sharded_above<E: From<BuildError>>(
    size_max: usize,
    mut entries: Vec<Entry>,
    emit: &mut dyn FnMut(Block) -> Result<(), E>,
) -> Result<Link, E> {
    if let Some(bad) = entries.iter().find(|e| !node::is_name(&e.name)) {
        let name = bad.name.clone();
        return Err(BuildError::Name { name }.into());
    }
    if basic_len(entries.iter()) <= size_max as u64 {
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        if let Some(pair) = entries.windows(2).find(|p| p[0].name == p[1].name) {
            let name = pair[0].name.clone();
            return Err(BuildError::Duplicate { name }.into());
        }
        let tsizes = entries.iter().map(|e| e.tsize);
        return emit_node(node::encode_directory(&entries), tsizes, emit);
    }
    entries.sort_by_cached_key(|e| name_hash(&e.name));
    let hashes: Vec<u64> = entries.iter().map(|e| name_hash(&e.name)).collect();
    if let Some(at) = hashes.windows(2).position(|h| h[0] == h[1]) {
        let (first, second) = (entries[at].name.clone(), entries[at + 1].name.clone());
        return Err(if first == second {
            BuildError::Duplicate { name: first }
        } else {
            BuildError::Collision { first, second }
        }
        .into());
    }
    shard(&entries, &hashes, 0, emit)
}

/// Builds a shard. The hashes of its entries are all different, and share their first `depth` bytes.
fn shard<E: From<BuildError>>(
    entries: &[Entry],
    hashes: &[u64],
    depth: usize,
    emit: &mut dyn FnMut(Block) -> Result<(), E>,
) -> Result<Link, E> {
    let mut slots = Vec::new();
    let mut start = 0;
    for run in hashes.chunk_by(|a, b| slot_index(*a, depth) == slot_index(*b, depth)) {
        let end = start + run.len();
        let slot = if let [entry] = &entries[start..end] {
            Slot::Entry(entry.clone())
        } else {
            Slot::Shard(shard(&entries[start..end], run, depth + 1, emit)?)
        };
        slots.push((slot_index(run[0], depth), slot));
        start = end;
    }
    let tsizes = slots.iter().map(|(_, slot)| slot.tsize());
    emit_node(node::encode_shard(&slots), tsizes, emit)
}

pub(super) fn emit_node<E: From<BuildError>>(
    bytes: Vec<u8>,
    tsizes: impl Iterator<Item = u64>,
    emit: &mut dyn FnMut(Block) -> Result<(), E>,
) -> Result<Link, E> {
    let tsize = total_size(bytes.len(), tsizes).ok_or(BuildError::Overflow)?;
    let block = Block::node(bytes);
    let cid = *block.cid();
    emit(block)?;
    Ok(Link { cid, tsize })
}

/// Returns the length in bytes of the block for a directory without shards.
pub(crate) fn basic_len<'a>(entries: impl Iterator<Item = &'a Entry>) -> u64 {
    entries.fold(EMPTY_LEN as u64, |sum, entry| sum + link_len(entry))
}

/// Returns the length in bytes of the link to an entry.
pub(crate) fn link_len(entry: &Entry) -> u64 {
    let field = |len: usize| 1 + varint_len(len as u64) + len;
    let hash = field(entry.cid.encoded_len());
    let link = hash + field(entry.name.len()) + 1 + varint_len(entry.tsize);
    field(link) as u64
}

fn varint_len(number: u64) -> usize {
    let bits = u64::BITS - (number | 1).leading_zeros();
    bits.div_ceil(7) as usize
}

/// Returns the murmur3-x64-64 hash of a name: the first half of the 128-bit hash.
pub(crate) fn name_hash(name: &str) -> u64 {
    let hash = fastmurmur3::hash(name.as_bytes());
    u64::try_from(hash & u128::from(u64::MAX)).expect("masked to 64 bits")
}

/// Returns the slot for a hash in a shard at this depth.
pub(crate) fn slot_index(hash: u64, depth: usize) -> u8 {
    debug_assert!(depth < SHARD_DEPTH_MAX);
    hash.to_be_bytes()[depth]
}
