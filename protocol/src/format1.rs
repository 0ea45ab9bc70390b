//! Snapshot format 1, which this program reads but does not write. `docs/format.md` lists its differences from format 2.
//!
//! A manifest of format 1 is read into the same types as one of format 2: each segment becomes an extent, and the members that
//! format 1 lacks stay empty. `snapshot::format1` derives path indexes and content hashes from the data.

use cid::Cid;

use crate::{
    block::digest_of,
    chunker::CHUNK_SIZE_MAX,
    list::{Extent, LIST_SEGMENTS_MAX, ListError, Segment},
};

/// Maximum size in bytes of a directory that is not sharded.
pub const DIRECTORY_SIZE_MAX: usize = 256 << 10;

/// SHA-256 hash of the `recover.sh` in the snapshots of this format.
const RECOVER_SH: &str = "b6c119c282cdbdb5ef3ac037918e982567f42510d69d9d47a795d815b58f75b3";

/// Returns true for the CID of the `recover.sh` that this program put into snapshots of format 1.
#[must_use]
pub fn is_recover_script(cid: &Cid) -> bool {
    digest_of(cid).is_some_and(|digest| data_encoding::HEXLOWER.encode(&digest) == RECOVER_SH)
}

/// Parses a list, whose lines are `CID LENGTH ROWS BLAKE3`. Returns an extent for each segment.
///
/// # Errors
/// Returns the number of the first malformed line.
pub fn parse_list(text: &[u8]) -> Result<Vec<Extent>, ListError> {
    let mut extents = Vec::new();
    for (line, number) in text.split_inclusive(|&byte| byte == b'\n').zip(1..) {
        let segment = parse_segment(line).filter(|_| number <= LIST_SEGMENTS_MAX);
        extents.push(segment.ok_or(ListError { line: number })?.whole());
    }
    match extents.is_empty() {
        true => Err(ListError { line: 1 }),
        false => Ok(extents),
    }
}

fn parse_segment(line: &[u8]) -> Option<Segment> {
    let line = std::str::from_utf8(line.strip_suffix(b"\n")?).ok()?;
    let mut words = line.split(' ');
    let block = digest_of(&words.next()?.parse().ok()?)?;
    let len: u32 = words.next()?.parse().ok()?;
    let rows: u32 = words.next()?.parse().ok()?;
    let hash = blake3::Hash::from_hex(words.next()?).ok()?;
    let segment = Segment {
        block,
        hash: hash.into(),
        len,
    };
    let is_valid = (1..=CHUNK_SIZE_MAX).contains(&(len as usize)) && rows <= len;
    (is_valid && line == format!("{} {len} {rows} {hash}", segment.cid())).then_some(segment)
}

/// Computes the member `content` of a stream. Unlike that of format 2, it depends on the boundaries of the segments.
#[derive(Clone, Debug)]
pub struct SegmentsHash(blake3::Hasher);

impl Default for SegmentsHash {
    fn default() -> Self {
        Self(blake3::Hasher::new_derive_key("souverain 1 stream content"))
    }
}

impl SegmentsHash {
    pub fn push(&mut self, segment: &Segment) {
        self.0.update(&segment.len.to_le_bytes());
        self.0.update(&segment.hash);
    }

    /// Returns the hash in hexadecimal.
    #[must_use]
    pub fn finish(&self) -> String {
        self.0.finalize().to_string()
    }
}
