//! Reads snapshots of format 1, and continues with the homes that contain them.
//!
//! [`protocol::format1`] reads their manifests and lists. These have neither a path index nor content hashes that can be compared
//! with those of other data, so this module derives both from the streams when a command needs them. Nothing of this is stored,
//! except in copies with new keys, which have format 2.

mod archive;
mod home;

use std::{
    io::{self, BufRead, Read},
    sync::{Arc, PoisonError},
};

use protocol::{
    chunker::CHUNK_SIZE_MAX,
    content::{ContentHash, ContentKey},
    format1::SegmentsHash,
    list::{ListBuilder, Segment},
    manifest::{Format, ListRef, Manifest, Stream, StreamKind},
    seal::Opener,
};

pub use self::archive::ArchiveReader;
pub(crate) use self::home::remove_reuse_records;
use crate::{
    blocks::{Blocks, BlocksError},
    derived_index::DerivedIndex,
    open::OpenSnapshot,
    progress::Progress,
    reading::{self, ContentsError, Item, PartReader},
};

/// Maximum number of parts of a derived path index: 2 GiB, or about 15 million files.
const INDEX_PARTS_MAX: usize = (2 << 30) / CHUNK_SIZE_MAX;

/// Returns the path index of a file tree, or `None` in a snapshot of a later format. The first call reads the whole tree.
pub(crate) fn path_index(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Stream,
    progress: &Progress,
) -> Result<Option<Arc<DerivedIndex>>, ContentsError> {
    if snapshot.manifest.format() != Format::V1 {
        return Ok(None);
    }
    let derived = snapshot.derived_indexes.0.lock();
    let mut derived = derived.unwrap_or_else(PoisonError::into_inner);
    let name = (tree.meta.source, tree.meta.name.clone());
    if !derived.contains_key(&name) {
        let key = snapshot.manifest.content_key();
        let (index, _) = derive(blocks, snapshot, tree, &key, progress)?;
        derived.insert(name.clone(), Arc::new(index));
    }
    Ok(derived.get(&name).cloned())
}

/// Returns the content hash of a stream as format 2 defines it, in hexadecimal. In format 1, this reads the stream, and hashes
/// it with `key`. In later formats, it is the hash in the manifest.
///
/// # Errors
/// The stream is damaged, or the user interrupts.
pub fn content_hash(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    key: &ContentKey,
    progress: &Progress,
) -> Result<String, ContentsError> {
    if snapshot.manifest.format() != Format::V1 && snapshot.erased_entries(stream).is_empty() {
        return Ok(stream.meta.content.clone());
    }
    let (_, hash) = derive(blocks, snapshot, stream, key, progress)?;
    Ok(hash.to_string())
}

/// Returns true if two streams have the same content although their hashes differ, which only format 1 allows.
pub(crate) fn have_same_content(
    blocks: &dyn Blocks,
    [(before, old), (after, new)]: [(&OpenSnapshot, &Stream); 2],
    progress: &Progress,
) -> Result<bool, BlocksError> {
    let key = match [before, after].map(|snapshot| snapshot.manifest.format()) {
        _ if old.meta.rows != new.meta.rows => return Ok(false),
        [Format::V2, Format::V2] => return Ok(false),
        [Format::V2, Format::V1] => before.manifest.content_key(),
        [Format::V1, _] => after.manifest.content_key(),
    };
    let hash = |snapshot, stream| content_hash(blocks, snapshot, stream, &key, progress);
    match hash(before, old).and_then(|old| Ok(old == hash(after, new)?)) {
        Err(ContentsError::Blocks(cause)) => Err(cause),
        is_same => Ok(is_same.unwrap_or(false)),
    }
}

/// Compares the hashes in a manifest of format 1 with its lists, and describes the false ones. Ignores damaged lists.
pub(crate) fn false_hashes(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    progress: &Progress,
) -> Result<Vec<String>, BlocksError> {
    let mut found = Vec::new();
    if snapshot.manifest.format() != Format::V1 {
        return Ok(found);
    }
    // Creating an opener fails only if memory ran out.
    let Ok(mut opener) = Opener::new(&snapshot.identities) else {
        return Ok(found);
    };
    let progress = &progress.uncounted();
    'streams: for stream in &snapshot.manifest.streams {
        let mut hash = SegmentsHash::default();
        for listed in &stream.lists {
            let Ok(extents) = reading::read_list(blocks, &mut opener, listed, progress)? else {
                continue 'streams;
            };
            extents.iter().for_each(|extent| hash.push(&extent.segment));
        }
        if hash.finish() != stream.meta.content {
            let name = &stream.meta.name;
            found.push(format!(
                "stream {name}: its content hash differs from the manifest"
            ));
        }
    }
    Ok(found)
}

/// Completes the manifest of a copy of `original`, whose lists have format 2 already: adds `key`, the content hashes and the
/// path indexes. `seal` stores a segment or a list. Changes nothing if the original has a later format.
pub(crate) fn complete_copy<E: From<ContentsError>>(
    blocks: &dyn Blocks,
    original: &OpenSnapshot,
    copy: &mut Manifest,
    key: &ContentKey,
    progress: &Progress,
    mut seal: impl FnMut(&[u8]) -> Result<Segment, E>,
) -> Result<(), E> {
    if original.manifest.format() != Format::V1 {
        return Ok(());
    }
    copy.snapshot.key = key.to_hex();
    for (copy, stream) in copy.streams.iter_mut().zip(&original.manifest.streams) {
        let (index, hash) = derive(blocks, original, stream, key, progress)?;
        copy.meta.content = hash.to_string();
        let (mut builder, mut lists) = (ListBuilder::default(), Vec::new());
        for part in &index.0 {
            lists.extend(builder.push(&part.extent(seal(&part.lines)?)));
        }
        for list in lists.into_iter().chain(builder.finish()) {
            let sealed = seal(list.text.as_bytes())?;
            copy.index.push(ListRef::new(&sealed, &list));
        }
    }
    Ok(())
}

/// Reads a stream, and returns its path index, which is empty unless it is a file tree, and its content hash.
fn derive(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: &Stream,
    key: &ContentKey,
    progress: &Progress,
) -> Result<(DerivedIndex, ContentHash), ContentsError> {
    let read = |parts: &mut PartReader| {
        let mut plaintext = Plaintext {
            parts: Some(parts),
            part: io::Cursor::default(),
        };
        match stream.meta.kind {
            StreamKind::Tree => {
                index_tree(&mut plaintext, stream, snapshot.erased_entries(stream), key)
            }
            _ => Ok((DerivedIndex::default(), hash_lines(&mut plaintext, key)?)),
        }
    };
    let (identities, progress) = (&snapshot.identities, &progress.uncounted());
    let derived =
        reading::read_streams(blocks, identities, &[stream], &|_, _| true, progress, read);
    derived.map_err(|error: io::Error| {
        let stream = stream.meta.name.clone();
        (error.downcast()).unwrap_or(ContentsError::Malformed { stream })
    })
}

/// The result lacks the `erased` entries.
fn index_tree(
    archive: &mut impl BufRead,
    tree: &Stream,
    erased: &[std::ops::Range<u64>],
    key: &ContentKey,
) -> io::Result<(DerivedIndex, ContentHash)> {
    let (mut index, mut hash) = (DerivedIndex::default(), ContentHash::default());
    let (mut archive, mut offset) = (ArchiveReader::new(archive), 0);
    while let Some((entry, headers)) = archive.next_entry()? {
        let is_erased = erased
            .binary_search_by_key(&offset, |range| range.start)
            .is_ok();
        offset += entry.tar_len;
        if is_erased {
            continue;
        }
        index.push(&entry);
        if index.0.len() > INDEX_PARTS_MAX {
            let (stream, max) = (tree.meta.name.clone(), INDEX_PARTS_MAX);
            return Err(io::Error::other(ContentsError::TooLarge { stream, max }));
        }
        if entry.path != b"./" {
            hash += key.entry(headers, &entry.hash.unwrap_or_default().into());
        }
    }
    Ok((index, hash))
}

fn hash_lines(text: &mut impl BufRead, key: &ContentKey) -> io::Result<ContentHash> {
    let mut sum = ContentHash::default();
    // A line can be larger than memory.
    let mut open_line = None;
    loop {
        let bytes = text.fill_buf()?;
        if bytes.is_empty() {
            break;
        }
        let end = memchr::memchr(b'\n', bytes).map(|newline| newline + 1);
        let len = end.unwrap_or(bytes.len());
        if end.is_some() && open_line.is_none() {
            sum += key.item(&bytes[..len]);
        } else {
            let line = open_line.get_or_insert_with(|| key.long_item());
            line.update(&bytes[..len]);
        }
        if let Some(line) = open_line.take_if(|_| end.is_some()) {
            sum += line.finish();
        }
        text.consume(len);
    }
    sum += open_line.map(|line| line.finish()).unwrap_or_default();
    Ok(sum)
}

/// Bytes of one stream. Its errors contain a [`ContentsError`].
struct Plaintext<'a> {
    /// `None` after the end.
    parts: Option<&'a mut PartReader>,
    part: io::Cursor<Vec<u8>>,
}

impl BufRead for Plaintext<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.part.fill_buf()?.is_empty()
            && let Some(parts) = &mut self.parts
        {
            let failure = match parts.next_item() {
                Ok(Some(Item::Data { bytes, .. })) => {
                    self.part = io::Cursor::new(bytes);
                    continue;
                }
                Ok(Some(Item::End)) => {
                    self.parts = None;
                    continue;
                }
                Ok(Some(Item::Damaged(damage))) => ContentsError::Damaged(damage),
                Ok(Some(Item::Skipped(_)) | None) => ContentsError::Interrupted,
                Err(cause) => cause.into(),
            };
            return Err(io::Error::other(failure));
        }
        self.part.fill_buf()
    }

    fn consume(&mut self, len: usize) {
        self.part.consume(len);
    }
}

impl Read for Plaintext<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let len = self.fill_buf()?.read(out)?;
        self.consume(len);
        Ok(len)
    }
}
