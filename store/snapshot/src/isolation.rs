//! Copies a snapshot and encrypts it with keys of its own, so that a new recipient can read nothing else: neither other
//! snapshots, nor deleted data in segments that the snapshot uses only in part.

use std::ops::Range;

use cid::Cid;
use protocol::{
    block::{Block, digest_of},
    capsule::Mode,
    chunker::{Boundary, CHUNK_SIZE_MAX, Chunker},
    content::ContentKey,
    keys::{ClassIdentity, KeyKind},
    list::{Extent, List, ListBuilder, Segment},
    manifest::{Format, ListRef, Manifest, Stream, StreamKind},
    paths::PathEntry,
    seal::{LEVEL_DEFAULT, Sealer},
    snapshot::{Object, SnapshotParts, assemble},
};
use store::Store;
use zeroize::Zeroizing;

use crate::{
    access::{RecipientsError, kept_capsule},
    catalog::{self, Circumstances, SnapshotRecord, SourceId},
    clock,
    erased::RowChanges,
    format1,
    keys::{
        RecipientSet,
        keyring::{Change, Keyring, KeyringError},
    },
    open::{self, OpenSnapshot, OpenSnapshotError},
    progress::Progress,
    reading::{Item, Part, PartReader, read_streams},
};

/// Number of staged bytes after which they are committed.
const COMMIT_EVERY: u64 = 64 << 20;

/// Writes a copy of a snapshot for its recipients after a change, and returns the root of the copy. The copy contains
/// only the data that the snapshot uses and no erasure covers, and is encrypted with new keys.
///
/// The copy is durable on return. Exports do not reuse its blocks, and it does not reuse others.
///
/// # Errors
/// Fails if the snapshot is damaged, or if the keyring refuses the change.
pub fn copy(
    store: &Store,
    original: &OpenSnapshot,
    change: &Change,
    progress: &Progress,
) -> Result<Cid, RecipientsError> {
    let root = &original.root;
    let record = catalog::snapshot(store, root)?;
    let record = record.ok_or(RecipientsError::Unlisted { root: *root })?;
    let kept = kept_capsule(store, root)?;
    let capsule = open::layout(store, root)?.capsule.or(kept);
    let capsule = capsule.ok_or(OpenSnapshotError::NoCapsule { root: *root })?;
    let kind = original.identities[0].to_public().kind();
    let recipients = Keyring::new(store).recipients_after(&capsule, change)?;
    let (copied, record) = write(store, original, &recipients, kind, record, progress)?;
    catalog::set_copy(store, root, &copied, &record)?;
    store.commit()?;
    Ok(copied)
}

/// Writes a portable copy of a snapshot of another node, without its erased rows, and returns the root of the copy.
///
/// The copy is listed like an imported snapshot, so retention never takes it for the original. It is durable on return.
pub fn hand_on(
    store: &Store,
    original: &OpenSnapshot,
    recipients: &RecipientSet,
    progress: &Progress,
) -> Result<Cid, RecipientsError> {
    // The first format has no hashes from which erased rows could be subtracted.
    if original.manifest.format() == Format::V1 {
        return Err(KeyringError::UnknownRecipients.into());
    }
    let kind = recipients
        .kind()
        .unwrap_or(original.identities[0].to_public().kind());
    let record = SnapshotRecord::new(&clock::now_text(), Mode::Portable, 0);
    let (copied, record) = write(store, original, recipients, kind, record, progress)?;
    let circumstances = Circumstances {
        arrived_ms: Some(clock::now().as_millisecond()),
        ..Circumstances::default()
    };
    catalog::add_snapshot(
        store,
        &copied,
        &SnapshotRecord { epoch: 0, ..record },
        circumstances,
    )?;
    catalog::describe_imported(store, &copied, &original.manifest)?;
    store.commit()?;
    Ok(copied)
}

/// Stores the blocks of a copy. Returns its root, and `record` with its epoch and size.
fn write(
    store: &Store,
    original: &OpenSnapshot,
    recipients: &RecipientSet,
    kind: KeyKind,
    record: SnapshotRecord,
    progress: &Progress,
) -> Result<(Cid, SnapshotRecord), RecipientsError> {
    let copy_id = SourceId::new(&[b"copy\0".as_slice(), &original.root.to_bytes()].concat());
    let keys = Keyring::new(store).for_copy(recipients, record.mode, kind, copy_id)?;
    // Other processes can only write to the store after the epoch is committed.
    store.commit()?;
    let mut secret = Zeroizing::new([0; 32]);
    getrandom::fill(&mut *secret).map_err(|_| KeyringError::Random)?;
    let mut copier = Copier {
        store,
        // Nothing records if the original was padded.
        sealer: Sealer::new(Box::new(keys.recipient.clone()), LEVEL_DEFAULT, true)?,
        chunker: Chunker::new(&secret),
        objects: Vec::new(),
        uncommitted: 0,
    };
    let mut manifest = copier.manifest(original, progress)?;
    let key = ContentKey::new(blake3::derive_key("souverain 2 content hashes", &*secret));
    format1::complete_copy(store, original, &mut manifest, &key, progress, |plain| {
        copier.segment(plain)
    })?;
    let sealed_manifest = copier.sealer.seal(manifest.encode().as_bytes())?;
    let written = copier.objects.iter().map(|object| u64::from(object.len));
    let record = SnapshotRecord {
        epoch: keys.epoch.number,
        written: Some(written.sum()),
        segments: copier.objects.len() as u64,
        ..record
    };
    let parts = SnapshotParts {
        capsule: keys.capsule.filter(|_| record.mode == Mode::Portable),
        manifest: sealed_manifest,
        objects: &mut copier.objects,
    };
    let copied = assemble(parts, &mut |block: Block| {
        store.put(block)?;
        Ok::<(), RecipientsError>(())
    })?;
    // Commit the blocks first: after a crash between the two commits, there are only unreferenced blocks.
    store.commit()?;
    Ok((copied, record))
}

/// Content of a stream, which determines where it can be divided.
#[derive(Clone, Copy)]
enum Content<'a> {
    /// An archive or its index, with the places of the erased entries in that archive.
    Tree(&'a [Range<u64>]),
    PathIndex(&'a [Range<u64>]),
    /// Statements or rows, with the erased ones among them.
    Sql(Option<&'a RowChanges>),
}

/// Writes the segments and lists of a copy.
struct Copier<'a> {
    store: &'a Store,
    sealer: Sealer,
    chunker: Chunker,
    objects: Vec<Object>,
    uncommitted: u64,
}

impl Copier<'_> {
    /// Copies all streams, and returns the manifest of the copy.
    fn manifest(
        &mut self,
        original: &OpenSnapshot,
        progress: &Progress,
    ) -> Result<Manifest, RecipientsError> {
        let (mut manifest, identities) = (original.manifest.clone(), &original.identities);
        for stream in &mut manifest.streams {
            let erased = original.erased_entries(stream);
            let mut meta = original.restored_meta(stream).into_owned();
            if !erased.is_empty() {
                let key = original.manifest.content_key();
                meta.content = format1::content_hash(self.store, original, stream, &key, progress)?;
                meta.bytes -= erased
                    .iter()
                    .map(|range| range.end - range.start)
                    .sum::<u64>();
            }
            if let Some(index) = stream.path_index() {
                stream.index =
                    self.stream(&index, Content::PathIndex(erased), identities, progress)?;
            }
            let content = match stream.meta.kind {
                StreamKind::Tree => Content::Tree(erased),
                StreamKind::Before | StreamKind::Table | StreamKind::After => {
                    Content::Sql(original.changes(stream))
                }
            };
            stream.lists = self.stream(stream, content, identities, progress)?;
            stream.meta = meta;
        }
        Ok(manifest)
    }

    /// Copies a stream, and returns its new lists.
    fn stream(
        &mut self,
        stream: &Stream,
        content: Content<'_>,
        identities: &[ClassIdentity],
        progress: &Progress,
    ) -> Result<Vec<ListRef>, RecipientsError> {
        let every_part = |_: &Part, _| true;
        read_streams(
            self.store,
            identities,
            &[stream],
            &every_part,
            progress,
            |parts| self.parts(parts, content),
        )
    }

    fn parts(
        &mut self,
        parts: &mut PartReader,
        content: Content<'_>,
    ) -> Result<Vec<ListRef>, RecipientsError> {
        let boundary = match content {
            Content::Tree(_) => Boundary::Byte,
            Content::Sql(_) | Content::PathIndex(_) => Boundary::Row,
        };
        let (mut builder, mut lists) = (ListBuilder::default(), Vec::new());
        let mut buffer = Vec::new();
        let (mut line, mut offset) = (Vec::new(), 0);
        loop {
            let is_last = match parts.next_item()? {
                Some(Item::Data { bytes, .. }) => {
                    match content {
                        Content::Sql(Some(erased)) => erased.apply(&bytes, &mut line, &mut buffer),
                        Content::Sql(None) => buffer.extend_from_slice(&bytes),
                        Content::Tree(erased) => {
                            let (start, mut rest) = (offset, &bytes[..]);
                            offset += bytes.len() as u64;
                            let first = erased.partition_point(|range| range.end <= start);
                            for range in erased[first..]
                                .iter()
                                .take_while(|range| range.start < offset)
                            {
                                let from_end = |place: u64| offset.saturating_sub(place) as usize;
                                buffer.extend_from_slice(
                                    &rest[..rest.len().saturating_sub(from_end(range.start))],
                                );
                                rest = &rest[rest.len() - from_end(range.end)..];
                            }
                            buffer.extend_from_slice(rest);
                        }
                        // Each part of an index has whole lines.
                        Content::PathIndex(erased) => {
                            for entry in bytes.split_inclusive(|byte| *byte == b'\n') {
                                if erased
                                    .binary_search_by_key(&offset, |range| range.start)
                                    .is_err()
                                {
                                    buffer.extend_from_slice(entry);
                                }
                                offset += covers(entry)?;
                            }
                        }
                    }
                    false
                }
                Some(Item::Damaged(damage)) => return Err(RecipientsError::Damaged(damage)),
                Some(Item::End) => {
                    buffer.append(&mut line);
                    true
                }
                Some(Item::Skipped(_)) | None => return Err(RecipientsError::Interrupted),
            };
            let mut rest = &buffer[..];
            while rest.len() >= CHUNK_SIZE_MAX || (is_last && !rest.is_empty()) {
                let (chunk, after) = rest.split_at(self.chunker.first_len(rest, boundary));
                let covers = match content {
                    Content::PathIndex(_) => covers(chunk)?,
                    Content::Tree(_) | Content::Sql(_) => 0,
                };
                let extent = Extent {
                    covers,
                    ..self.segment(chunk)?.whole()
                };
                if let Some(list) = builder.push(&extent) {
                    lists.push(self.list(&list)?);
                }
                rest = after;
            }
            let copied = buffer.len() - rest.len();
            buffer.drain(..copied);
            if is_last {
                if let Some(list) = builder.finish() {
                    lists.push(self.list(&list)?);
                }
                return Ok(lists);
            }
        }
    }

    fn list(&mut self, list: &List) -> Result<ListRef, RecipientsError> {
        let segment = self.segment(list.text.as_bytes())?;
        Ok(ListRef::new(&segment, list))
    }

    fn segment(&mut self, plain: &[u8]) -> Result<Segment, RecipientsError> {
        let block = self.sealer.seal(plain)?.into_block();
        let object = Object {
            block: digest_of(block.cid()).expect("encrypted blocks use SHA-256"),
            len: u32::try_from(block.bytes().len()).expect("a block is at most 1 MiB"),
        };
        self.store.put(block)?;
        self.objects.push(object);
        self.uncommitted += u64::from(object.len);
        if self.uncommitted >= COMMIT_EVERY {
            self.store.commit()?;
            self.uncommitted = 0;
        }
        Ok(Segment {
            block: object.block,
            hash: *blake3::hash(plain).as_bytes(),
            len: u32::try_from(plain.len()).expect("a segment is below 1 MiB"),
        })
    }
}

/// Returns the length of the tar entries that these lines of a path index describe.
fn covers(lines: &[u8]) -> Result<u64, RecipientsError> {
    let mut sum = 0u64;
    for line in lines.split_inclusive(|&byte| byte == b'\n') {
        sum = sum.saturating_add(PathEntry::parse(line)?.tar_len);
    }
    Ok(sum)
}
