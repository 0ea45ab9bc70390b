//! Verifies snapshots: each block against its CID and, with an identity, each plaintext against its hash.

mod distant;

use std::{
    collections::HashSet,
    ops::Range,
    sync::{Mutex, PoisonError, atomic::Ordering},
    thread,
};

use cid::Cid;
use crossbeam_channel::bounded;
use protocol::{
    block::{check, digest_of},
    manifest::{Stream, StreamKind},
    snapshot::{Object, Visit, folder, walk},
};

pub use self::distant::check_in_one_pass;
use crate::{
    blocks::{Blocks, BlocksError},
    format1,
    open::OpenSnapshot,
    progress::Progress,
    reading::{self, Item, PartFilter, PartReader, StreamDamage},
};

/// Random selection of segments to verify.
#[derive(Clone, Debug)]
pub struct Sample {
    /// Share of the segments, from 0 to 1.
    pub share: f64,
    /// Random bytes that determine the selection.
    pub seed: [u8; 32],
    /// Segments to leave out, because they were verified as part of another snapshot.
    pub verified: HashSet<[u8; 32]>,
}

impl Sample {
    /// Leaves out the segments of a snapshot from now on, except for damaged ones.
    pub fn add_verified(&mut self, listed: &ListedBlocks, damaged: &HashSet<Cid>) {
        let damaged: HashSet<[u8; 32]> = damaged.iter().filter_map(digest_of).collect();
        self.verified.extend(listed.blocks.difference(&damaged));
    }

    fn rank(&self, block: &[u8; 32]) -> u32 {
        let hash = blake3::keyed_hash(&self.seed, block);
        let [a, b, c, d, ..] = *hash.as_bytes();
        u32::from_le_bytes([a, b, c, d])
    }

    fn includes(&self, block: &[u8; 32]) -> bool {
        let is_selected = f64::from(self.rank(block)) < self.share * (f64::from(u32::MAX) + 1.0);
        is_selected && !self.verified.contains(block)
    }
}

/// Remembers the best candidate, so that even a tiny sample checks one segment.
#[derive(Clone, Copy, Debug)]
struct SampleFallback<T> {
    has_sampled: bool,
    best: Option<(u32, T)>,
}

impl<T: Copy> SampleFallback<T> {
    fn new() -> Self {
        Self {
            has_sampled: false,
            best: None,
        }
    }

    fn offer(&mut self, sample: &Sample, block: &[u8; 32], what: T) {
        if sample.verified.contains(block) {
            return;
        }
        let rank = sample.rank(block);
        if self.best.is_none_or(|(lowest, _)| rank < lowest) {
            self.best = Some((rank, what));
        }
    }

    /// Returns the best candidate if the sample is empty.
    fn needed(&self) -> Option<T> {
        self.best
            .filter(|_| !self.has_sampled)
            .map(|(_, what)| what)
    }
}

/// A block that is missing, damaged, or in the wrong place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockDamage {
    /// Path of the block below the root.
    pub path: String,
    pub cid: Cid,
    /// True if there is no such block, which is normal for streams that were not pulled.
    pub is_missing: bool,
    pub reason: String,
}

/// Result of a verification without an identity.
#[derive(Clone, Debug, Default)]
pub struct BlockReport {
    /// Number of undamaged blocks.
    pub blocks: u64,
    /// Size of the undamaged blocks in bytes.
    pub bytes: u64,
    /// Number of segments and lists in the snapshot.
    pub segments: u64,
    pub damage: Vec<BlockDamage>,
}

/// Result of a verification with an identity.
#[derive(Clone, Debug, Default)]
pub struct ContentReport {
    /// Number of decrypted and undamaged segments.
    pub segments: u64,
    /// Size of their plaintext in bytes.
    pub bytes: u64,
    /// Number of rows in them.
    pub rows: u64,
    pub damage: Vec<StreamDamage>,
    /// False statements in the manifest.
    pub mismatches: Vec<String>,
}

/// Segments and lists that the directory `s/` names, as far as it could be read.
#[derive(Clone, Debug, Default)]
pub struct ListedBlocks {
    blocks: HashSet<[u8; 32]>,
    /// Paths of damaged directories, `s` or below it, which may name further blocks.
    damaged: HashSet<String>,
}

impl ListedBlocks {
    /// Returns true if a damaged directory may name the block.
    fn may_be_in_damaged_directory(&self, block: &[u8; 32]) -> bool {
        self.damaged.contains("s") || self.damaged.contains(&format!("s/{}", folder(block)))
    }
}

const QUEUE_LEN: usize = 64;

/// Returns the segments and lists of a snapshot, as far as its directories can be read.
#[must_use]
pub fn listed_objects(blocks: &dyn Blocks, root: &Cid) -> HashSet<[u8; 32]> {
    let mut objects = HashSet::new();
    let walked = walk(root, &mut |cid| blocks.block(cid), &mut |visit| {
        if let Visit::Object(object) = visit {
            objects.insert(object.block);
        }
        Ok::<(), BlocksError>(())
    });
    if let Err(error) = walked {
        tracing::debug!(%error, %root, "cannot read the directories of a snapshot");
    }
    objects
}

/// Verifies each block of a snapshot against its CID, and the structure of the snapshot. Also returns the blocks
/// that its directory names.
///
/// # Errors
/// Fails if the store or the file cannot be read. Damage is part of the report.
pub fn check_blocks(
    blocks: &dyn Blocks,
    root: &Cid,
    sample: Option<&Sample>,
    progress: &Progress,
) -> Result<(BlockReport, ListedBlocks), BlocksError> {
    check_other_blocks(blocks, root, sample, &|_| false, progress)
}

/// Does the same as [`check_blocks`], but counts the objects for which `is_intact` returns true without reading them.
fn check_other_blocks(
    blocks: &dyn Blocks,
    root: &Cid,
    sample: Option<&Sample>,
    is_intact: &(dyn Fn(&Object) -> bool + Sync),
    progress: &Progress,
) -> Result<(BlockReport, ListedBlocks), BlocksError> {
    let (todo, entries) = bounded::<Object>(QUEUE_LEN);
    let total = Mutex::new(BlockReport::default());
    let lock = || total.lock().unwrap_or_else(PoisonError::into_inner);
    thread::scope(|scope| {
        let workers = thread::available_parallelism()
            .map_or(1, usize::from)
            .min(64);
        let handles: Vec<_> = (0..workers)
            .map(|_| {
                let (entries, lock) = (entries.clone(), &lock);
                scope.spawn(move || {
                    for object in entries {
                        let checked = match is_intact(&object) {
                            true => Ok(object.len.into()),
                            false => check_object(blocks, &object, progress)?,
                        };
                        let mut total = lock();
                        match checked {
                            Ok(bytes) => {
                                total.blocks += 1;
                                total.bytes += bytes;
                            }
                            Err(damage) => total.damage.push(damage),
                        }
                    }
                    Ok::<(), BlocksError>(())
                })
            })
            .collect();
        drop(entries);
        let mut damage = Vec::new();
        let mut listed_blocks = ListedBlocks::default();
        let mut fallback = SampleFallback::new();
        let walked = walk(root, &mut |cid| blocks.block(cid), &mut |visit| {
            match visit {
                Visit::Public { path, block } => distant::announce_folders(blocks, path, block),
                Visit::Damage(found) => {
                    listed_blocks.damaged.insert(found.path.clone());
                    damage.push(BlockDamage {
                        reason: reading::error_chain(&found.reason),
                        path: found.path,
                        cid: found.cid,
                        is_missing: false,
                    });
                }
                Visit::Object(object) => {
                    listed_blocks.blocks.insert(object.block);
                    match sample {
                        _ if progress.stop.load(Ordering::Relaxed) => {}
                        Some(sample) if !sample.includes(&object.block) => {
                            let block = object.block;
                            fallback.offer(sample, &block, object);
                        }
                        _ => {
                            fallback.has_sampled = true;
                            if !is_intact(&object) {
                                blocks.prefetch(&[object.cid()]);
                            }
                            // Sending fails only if all workers have failed. Joining them returns the error.
                            let _ = todo.send(object);
                        }
                    }
                }
            }
            Ok::<(), BlocksError>(())
        });
        if let Some(object) = fallback.needed() {
            let _ = todo.send(object);
        }
        drop(todo);
        for handle in handles {
            handle
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        }
        let walked = walked?;
        let mut total = std::mem::take(&mut *lock());
        total.segments = walked.objects;
        total.blocks += walked.public_blocks;
        total.bytes += walked.public_bytes;
        total.damage.extend(damage);
        Ok((total, listed_blocks))
    })
}

fn check_object(
    blocks: &dyn Blocks,
    object: &Object,
    progress: &Progress,
) -> Result<Result<u64, BlockDamage>, BlocksError> {
    let cid = object.cid();
    let damage = |reason: &str| BlockDamage {
        path: format!("s/{}/{cid}", folder(&object.block)),
        cid,
        is_missing: false,
        reason: reason.to_owned(),
    };
    let Some(unverified) = blocks.block(&cid)? else {
        return Ok(Err(BlockDamage {
            is_missing: true,
            ..damage("missing")
        }));
    };
    let len = unverified.bytes.len() as u64;
    progress.bytes_read.fetch_add(len, Ordering::Relaxed);
    if check(&cid, &unverified.bytes).is_err() {
        return Ok(Err(damage("does not match its CID")));
    }
    if len != u64::from(object.len) {
        return Ok(Err(damage("its size differs from its directory entry")));
    }
    Ok(Ok(len))
}

/// Decrypts all segments and checks plaintext hashes, lengths and row counts. Also compares the segment lists
/// with the directory.
///
/// # Errors
/// Fails if the store or the file cannot be read. Damage and false statements are part of the report.
pub fn check_content(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    listed_blocks: &ListedBlocks,
    sample: Option<&Sample>,
    progress: &Progress,
) -> Result<ContentReport, BlocksError> {
    let check = |is_wanted: &PartFilter<'_>| {
        check_segments(blocks, snapshot, listed_blocks, is_wanted, sample, progress)
    };
    let (report, fallback) =
        check(&|part, _| sample.is_none_or(|sample| sample.includes(&part.segment.block)))?;
    let Some(block) = fallback.needed() else {
        return Ok(report);
    };
    Ok(check(&|part, _| part.segment.block == block)?.0)
}

/// Decrypts the wanted segments.
fn check_segments(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    listed_blocks: &ListedBlocks,
    is_wanted: &PartFilter<'_>,
    sample: Option<&Sample>,
    progress: &Progress,
) -> Result<(ContentReport, SampleFallback<[u8; 32]>), BlocksError> {
    let streams = &snapshot.manifest.streams;
    let indexes: Vec<Stream> = streams.iter().filter_map(Stream::path_index).collect();
    let streams: Vec<&Stream> = streams.iter().chain(&indexes).collect();
    let mut listed: HashSet<[u8; 32]> = HashSet::with_capacity(listed_blocks.blocks.len());
    let mut opened = HashSet::new();
    let mut report = ContentReport::default();
    let mut fallback = SampleFallback::new();
    reading::read_streams(
        blocks,
        &snapshot.identities,
        &streams,
        is_wanted,
        progress,
        |chunks| {
            for (number, stream) in streams.iter().enumerate() {
                listed.extend(stream.lists.iter().map(|list| list.block));
                let mut check = StreamCheck {
                    listed: &mut listed,
                    opened: &mut opened,
                    report: &mut report,
                    fallback: &mut fallback,
                    sample,
                    is_index: number >= snapshot.manifest.streams.len(),
                };
                if !check.stream(stream, chunks)? {
                    break;
                }
            }
            Ok::<(), BlocksError>(())
        },
    )?;
    (report.mismatches).extend(format1::false_hashes(blocks, snapshot, progress)?);
    let are_lists_complete = report.damage.iter().all(|d| d.part.is_some());
    let extra = listed_blocks.blocks.difference(&listed).count();
    if are_lists_complete && extra > 0 {
        report
            .mismatches
            .push(format!("{extra} blocks below s/ are in no segment list"));
    }
    let absent = listed.difference(&listed_blocks.blocks);
    let absent = absent
        .filter(|block| !listed_blocks.may_be_in_damaged_directory(block))
        .count();
    if absent > 0 {
        report
            .mismatches
            .push(format!("{absent} blocks of segment lists are not below s/"));
    }
    Ok((report, fallback))
}

/// State while the streams of a snapshot are verified.
struct StreamCheck<'a> {
    listed: &'a mut HashSet<[u8; 32]>,
    opened: &'a mut HashSet<[u8; 32]>,
    report: &'a mut ContentReport,
    fallback: &'a mut SampleFallback<[u8; 32]>,
    sample: Option<&'a Sample>,
    /// The stream is a path index, whose bytes do not count as data.
    is_index: bool,
}

impl StreamCheck<'_> {
    /// Verifies one stream. Returns false if the user stopped the verification.
    fn stream(&mut self, stream: &Stream, chunks: &mut PartReader) -> Result<bool, BlocksError> {
        let Self {
            listed,
            opened,
            report,
            fallback,
            sample,
            is_index,
        } = self;
        let meta = &stream.meta;
        let mismatch = |what: &str, expected: u64, found: u64| {
            let name = &meta.name;
            format!("stream {name}: the manifest says {what} {expected}, found {found}")
        };
        let body = u64::from(meta.head)..meta.bytes - u64::from(meta.tail);
        let (mut offset, mut rows, mut is_complete) = (0, 0, true);
        loop {
            match chunks.next_item()? {
                None => return Ok(false),
                Some(Item::Data { bytes, part }) => {
                    report.segments += u64::from(opened.insert(part.segment.block));
                    listed.insert(part.segment.block);
                    fallback.has_sampled = true;
                    report.bytes += if *is_index { 0 } else { part.len };
                    rows += lines_within(&bytes, offset, &body);
                    offset += part.len;
                }
                Some(Item::Skipped(part)) => {
                    let block = part.segment.block;
                    listed.insert(block);
                    offset += part.len;
                    is_complete = false;
                    if let Some(sample) = sample {
                        fallback.offer(sample, &block, block);
                    }
                }
                Some(Item::Damaged(damage)) => {
                    offset += damage.bytes;
                    listed.extend(digest_of(&damage.cid));
                    is_complete = false;
                    fallback.has_sampled = true;
                    report.add_damage(damage);
                }
                Some(Item::End) => {
                    if offset != meta.bytes {
                        let mismatch = mismatch("bytes", meta.bytes, offset);
                        report.mismatches.push(mismatch);
                    }
                    let expected = meta.rows.filter(|_| meta.kind == StreamKind::Table);
                    if let Some(expected) = expected {
                        if is_complete && expected != rows {
                            report.mismatches.push(mismatch("rows", expected, rows));
                        }
                        report.rows += rows;
                    }
                    return Ok(true);
                }
            }
        }
    }
}

impl ContentReport {
    /// Adds damage. A stream that uses a damaged segment in several places has one damage.
    fn add_damage(&mut self, damage: StreamDamage) {
        let is_same = |known: &&mut StreamDamage| {
            known.part.is_some() && known.cid == damage.cid && known.stream == damage.stream
        };
        match self.damage.iter_mut().rev().find(is_same) {
            Some(known) => known.bytes += damage.bytes,
            None => self.damage.push(damage),
        }
    }
}

/// Counts the newlines of a chunk at `offset` that are within `body`.
fn lines_within(chunk: &[u8], offset: u64, body: &Range<u64>) -> u64 {
    let end = offset + chunk.len() as u64;
    let from = body.start.clamp(offset, end) - offset;
    let to = body.end.clamp(offset, end) - offset;
    let index = |n: u64| usize::try_from(n).expect("within a chunk");
    memchr::memchr_iter(b'\n', &chunk[index(from)..index(to).max(index(from))]).count() as u64
}
