//! Snapshot format 1, which this program reads but does not write. `docs/format.md` lists its differences from format 2.
//!
//! A manifest of format 1 is read into the same types as one of format 2: each segment becomes an extent, and the members that
//! format 1 lacks stay empty. `snapshot::format1` derives path indexes and content hashes from the data.

use cid::Cid;

use crate::{
    block::digest_of,
    chunker::CHUNK_SIZE_MAX,
    content::ContentKey,
    list::{Extent, LIST_SEGMENTS_MAX, ListError, Segment},
    manifest::{Column, Engine, Manifest, SnapshotMeta, SourceMeta, Stream},
};

/// First line of a manifest.
pub const HEADER: &str = "souverain manifest 1";
/// Maximum size in bytes of a directory that is not sharded.
pub const DIRECTORY_SIZE_MAX: usize = 256 << 10;

/// SHA-256 hash of the `recover.sh` in the snapshots of this format.
const RECOVER_SH: &str = "b6c119c282cdbdb5ef3ac037918e982567f42510d69d9d47a795d815b58f75b3";

/// Returns true for the CID of the `recover.sh` that this program put into snapshots of format 1.
#[must_use]
pub fn is_recover_script(cid: &Cid) -> bool {
    digest_of(cid).is_some_and(|digest| data_encoding::HEXLOWER.encode(&digest) == RECOVER_SH)
}

/// Returns the key for content hashes of format 2. Only readers of the snapshot can compute it.
pub(crate) fn content_key(manifest: &Manifest) -> ContentKey {
    let mut hasher = blake3::Hasher::new_derive_key("souverain 1 content key");
    for stream in &manifest.streams {
        hasher.update(stream.meta.content.as_bytes());
    }
    ContentKey::new(hasher.finalize().into())
}

/// Returns true if a `snapshot` line has no member of format 2.
pub(crate) fn allows_snapshot(snapshot: &SnapshotMeta) -> bool {
    snapshot.key.is_empty() && snapshot.tags.is_empty()
}

/// Returns true if a `source` line has no member and no engine of format 2.
pub(crate) fn allows_source(source: &SourceMeta) -> bool {
    [Engine::TREE, Engine::SQLITE, Engine::POSTGRES].contains(&source.engine)
        && source.selection.is_everything()
        && source.grants.is_empty()
        && source.dialect.is_none()
}

/// Returns true if a `stream` line has no member of format 2.
pub(crate) fn allows_stream(stream: &Stream) -> bool {
    let has_only_name_and_type = |column: &Column| {
        let bare = Column {
            name: column.name.clone(),
            native_type: column.native_type.clone(),
            ..Column::default()
        };
        *column == bare
    };
    stream.meta.keys.is_empty() && stream.meta.columns.iter().all(has_only_name_and_type)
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
