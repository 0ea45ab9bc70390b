//! Files at a directory or bucket: packs of blocks, and a record for each snapshot. `docs/holders.md` describes them.

use std::ops::Range;

use cid::Cid;
use jiff::Timestamp;
use protocol::{
    block::{self, BLOCK_SIZE_MAX, digest_of, raw_cid, sha256},
    car::{Reader, header_bytes, section_bytes},
};
use serde::{Deserialize, Serialize};

/// Size in bytes at which a pack is complete.
const PACK_SIZE: usize = 16 << 20;
/// Maximum number of blocks in a pack, so that its index is a block too.
pub(super) const BLOCKS_MAX: usize = 16_384;
const CID_LEN: usize = 36;
/// Size of a CID and a length in the index.
const ENTRY_SIZE: usize = CID_LEN + 4;
const NAME_LEN: usize = 32;

/// List of the packs that contain the blocks of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub v: u8,
    /// Time of the first complete copy.
    pub since: Timestamp,
    pub kept_until: Option<Timestamp>,
    /// Name and number of blocks of each pack.
    pub packs: Vec<(String, u32)>,
    /// CIDs of snapshots that were exported before this one, although they have later dates. One of the dates is wrong.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub follows: Vec<String>,
    /// Places of the root, the capsule and the manifest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub top: Vec<Spot>,
    /// Places of the pages of the map, each under the first key in it. The map has the places of all blocks, sorted by key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub map: Vec<Spot>,
    /// Short names of the copies that are older than this one, so that a search for `latest` need not read them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<u64>,
}

/// Likely place of a block. If other bytes are there, a reader uses the indexes of the packs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Spot {
    /// First four bytes of the digest.
    pub key: u32,
    /// Position in [`Record::packs`].
    pub pack: u32,
    pub offset: u32,
    pub len: u32,
}

/// Blocks of a pack, with their ranges in the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Index {
    bytes: Vec<u8>,
}

/// Pack that is being filled: a CARv1 file without roots, whose last block is its index.
#[derive(Debug)]
pub(super) struct PackWriter {
    bytes: Vec<u8>,
    index: Index,
}

impl Record {
    /// Returns `None` if the bytes are no record of this version.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let record: Self = serde_json::from_slice(bytes).ok()?;
        let is_valid = |(name, blocks): &(String, u32)| {
            is_pack_name(name) && (1..=BLOCKS_MAX).contains(&(*blocks as usize))
        };
        (record.v == 1 && record.packs.iter().all(is_valid)).then_some(record)
    }

    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("plain structures serialize")
    }
}

impl Spot {
    pub(super) fn key_of(cid: &Cid) -> u32 {
        let [a, b, c, d, ..] = digest_of(cid).unwrap_or_default();
        u32::from_le_bytes([a, b, c, d])
    }

    /// Returns the entries of a page of the map. All bytes are valid, and an incomplete last entry is ignored.
    #[must_use]
    pub fn parse_page(bytes: &[u8]) -> Vec<Self> {
        let entries = bytes.as_chunks::<4>().0.as_chunks::<4>().0.iter();
        let entries = entries.map(|entry| entry.map(u32::from_le_bytes));
        entries
            .map(|[key, pack, offset, len]| Self {
                key,
                pack,
                offset,
                len,
            })
            .collect()
    }

    #[must_use]
    pub fn page_bytes(spots: &[Self]) -> Vec<u8> {
        let fields = spots
            .iter()
            .flat_map(|spot| [spot.key, spot.pack, spot.offset, spot.len]);
        fields.flat_map(u32::to_le_bytes).collect()
    }
}

/// Returns the name of a snapshot in [`Record::after`]: six bytes of its digest, which every reader of JSON keeps exact.
pub(super) fn short_name(root: &Cid) -> u64 {
    let [a, b, c, d, e, f, ..] = digest_of(root).unwrap_or_default();
    u64::from_le_bytes([a, b, c, d, e, f, 0, 0])
}

impl Index {
    /// Returns `None` if the bytes are no index.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let is_valid = bytes.len().is_multiple_of(ENTRY_SIZE)
            && bytes.len() <= BLOCKS_MAX * ENTRY_SIZE
            && bytes
                .chunks(ENTRY_SIZE)
                .all(|entry| parse_entry(entry).is_some());
        is_valid.then(|| Self {
            bytes: bytes.to_vec(),
        })
    }

    /// Finds the index at the end of a pack whose number of blocks is unknown.
    #[must_use]
    pub fn find(tail: &[u8]) -> Option<Self> {
        let prefix = &raw_cid(&[0; 32]).to_bytes()[..CID_LEN - 32];
        let mut candidates = (1..=BLOCKS_MAX).map_while(|count| {
            let start = tail.len().checked_sub(count * ENTRY_SIZE + CID_LEN)?;
            Some(tail[start..].split_at(CID_LEN))
        });
        // The entries begin four bytes before these places, so only the section of the index has a CID there.
        let (cid, index) = candidates.find(|(cid, _)| cid.starts_with(prefix))?;
        Self::parse(index).filter(|_| cid.ends_with(&sha256(index)))
    }

    /// Returns the index of a pack whose own is damaged: up to `blocks` blocks, as far as they can be read.
    #[must_use]
    pub fn scan(pack: &[u8], blocks: u32) -> Self {
        let mut index = Self::default();
        let Ok(mut reader) = Reader::new(pack) else {
            return index;
        };
        while index.count() < blocks
            && let Ok(Some(block)) = reader.next_unverified()
        {
            let entry = entry(&block.cid, block.bytes.len());
            if parse_entry(&entry).is_none() {
                break;
            }
            index.bytes.extend_from_slice(&entry);
        }
        index
    }

    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn count(&self) -> u32 {
        (self.bytes.len() / ENTRY_SIZE) as u32
    }

    /// Returns the range of the index in a pack with this size and number of blocks.
    pub(super) fn range(size: u64, blocks: u32) -> Range<u64> {
        size.saturating_sub(u64::from(blocks) * ENTRY_SIZE as u64)..size
    }

    /// Returns true if a pack has this index, and all its blocks undamaged.
    pub(super) fn is_intact(&self, pack: &[u8]) -> bool {
        pack.ends_with(&self.bytes)
            && self.blocks().all(|(cid, range)| {
                let bytes = pack.get(range.start as usize..range.end as usize);
                bytes.is_some_and(|bytes| block::check(&cid, bytes).is_ok())
            })
    }

    /// Returns each block with its range in the pack.
    pub fn blocks(&self) -> impl Iterator<Item = (Cid, Range<u64>)> {
        let mut end = header_bytes(&[]).len() as u64;
        let entries = self.bytes.chunks(ENTRY_SIZE).filter_map(parse_entry);
        entries.map(move |(cid, len)| {
            let start = end + section_bytes(&cid, len).len() as u64;
            end = start + len as u64;
            (cid, start..end)
        })
    }
}

fn entry(cid: &Cid, len: usize) -> Vec<u8> {
    [&cid.to_bytes()[..], &(len as u32).to_le_bytes()].concat()
}

fn parse_entry(entry: &[u8]) -> Option<(Cid, usize)> {
    let (cid, len) = entry.split_at_checked(CID_LEN)?;
    let cid = Cid::try_from(cid)
        .ok()
        .filter(|cid| cid.encoded_len() == CID_LEN && digest_of(cid).is_some())?;
    let len = u32::from_le_bytes(len.try_into().ok()?) as usize;
    (1..=BLOCK_SIZE_MAX).contains(&len).then_some((cid, len))
}

impl PackWriter {
    pub(super) fn new() -> Self {
        let mut bytes = Vec::with_capacity(PACK_SIZE + 2 * BLOCK_SIZE_MAX);
        bytes.extend_from_slice(&header_bytes(&[]));
        Self {
            bytes,
            index: Index::default(),
        }
    }

    /// Adds a checked block of a snapshot.
    pub(super) fn add(&mut self, cid: &Cid, block: &[u8]) {
        self.bytes
            .extend_from_slice(&section_bytes(cid, block.len()));
        self.bytes.extend_from_slice(block);
        self.index.bytes.extend(entry(cid, block.len()));
    }

    pub(super) fn index(&self) -> &Index {
        &self.index
    }

    pub(super) fn is_empty(&self) -> bool {
        self.index.bytes.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes.len() >= PACK_SIZE || self.index.count() as usize == BLOCKS_MAX
    }

    pub(super) fn finish(mut self) -> (Vec<u8>, Index) {
        let index = &self.index.bytes;
        self.bytes
            .extend_from_slice(&section_bytes(&raw_cid(&sha256(index)), index.len()));
        self.bytes.extend_from_slice(index);
        (self.bytes, self.index)
    }
}

pub(super) fn is_pack_name(name: &str) -> bool {
    name.len() == NAME_LEN && name.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
}

/// Returns the name of the file of a pack. The folder is empty if the address names it.
pub(super) fn pack_file(folder: &str, name: &str) -> String {
    format!("{folder}/packs/{name}.car")
        .trim_start_matches('/')
        .to_owned()
}

pub(super) fn record_file(folder: &str, root: &Cid) -> String {
    format!("{folder}/snapshots/{root}.json")
        .trim_start_matches('/')
        .to_owned()
}

/// Returns the folder and the name in the name of a pack's file.
pub(super) fn parse_pack_file(file: &str) -> Option<(&str, &str)> {
    let (rest, name) = file.strip_suffix(".car")?.rsplit_once('/')?;
    let folder = rest.strip_suffix("packs")?.trim_end_matches('/');
    (is_pack_name(name) && pack_file(folder, name) == file).then_some((folder, name))
}

/// Returns the folder and the root in the name of a record.
pub(crate) fn parse_record_file(file: &str) -> Option<(&str, Cid)> {
    let (rest, root) = file.strip_suffix(".json")?.rsplit_once('/')?;
    let folder = rest.strip_suffix("snapshots")?.trim_end_matches('/');
    let root = root.parse().ok()?;
    let is_plain = folder.len() <= 128 && folder.bytes().all(|b| b.is_ascii_alphanumeric());
    (is_plain && record_file(folder, &root) == file).then_some((folder, root))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pack_is_a_car_file_whose_index_finds_each_block() {
        let blocks = [vec![1; 1], vec![2; 200], vec![3; 70_000]];
        let mut writer = PackWriter::new();
        for block in &blocks {
            writer.add(&raw_cid(&sha256(block)), block);
        }
        let (bytes, index) = writer.finish();
        let slice = |range: Range<u64>| &bytes[range.start as usize..range.end as usize];
        assert_eq!(
            Index::parse(slice(Index::range(bytes.len() as u64, 3))).as_ref(),
            Some(&index)
        );
        assert_eq!(Index::find(&bytes).as_ref(), Some(&index));
        assert_eq!(Index::find(&bytes[..bytes.len() - 1]), None);
        let found: Vec<_> = index
            .blocks()
            .map(|(_, range)| slice(range).to_vec())
            .collect();
        assert_eq!(found, blocks);
        let mut reader = Reader::new(&bytes[..]).expect("a header");
        assert_eq!(
            std::iter::from_fn(|| reader.next_block().expect("a valid block")).count(),
            4
        );
    }

    #[test]
    fn rejects_names_that_leave_the_folder() {
        let record = br#"{"v":1,"since":"2026-01-01T00:00:00Z","packs":[["../../../../../../../../../etc/x",1]]}"#;
        assert_eq!(Record::parse(record), None);
        let root = raw_cid(&[7; 32]);
        assert_eq!(
            parse_record_file(&record_file("node", &root)),
            Some(("node", root))
        );
        assert_eq!(parse_record_file(&record_file("", &root)), Some(("", root)));
        for folder in ["..", "a/b"] {
            assert_eq!(parse_record_file(&record_file(folder, &root)), None);
        }
    }
}
