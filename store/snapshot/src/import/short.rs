//! Reads one stream at a time, for callers that do so for thousands of tables.
//!
//! A short stream is read in the calling thread, and its segments stay in memory for the next streams.

use std::{
    io::{self, BufRead, Read},
    ops::Range,
    sync::{PoisonError, atomic::Ordering},
};

use protocol::{manifest::StreamKind, seal::Opener};

use super::{ImportError, read};
use crate::{
    blocks::Blocks,
    open::OpenSnapshot,
    progress::Progress,
    reading::{Excerpt, Part, SHORT_STREAM_LEN_MAX, SegmentKey, open_segment, read_list},
    target::{Content, TargetError},
};

/// Calls `take` with the content of a stream, or of the selected part of one, as [`read`] does.
///
/// # Errors
/// The content is damaged, or `take` fails.
pub fn read_excerpt<R>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    excerpt: Excerpt<'_>,
    progress: &Progress,
    take: impl FnOnce(&mut dyn Content) -> Result<R, TargetError>,
) -> Result<R, ImportError> {
    let Some(bytes) = read_short_table(blocks, snapshot, excerpt, progress) else {
        return read(blocks, snapshot, excerpt, progress, take);
    };
    progress
        .bytes_written
        .fetch_add(bytes.len() as u64, Ordering::Relaxed);
    let mut content = WholeContent(&bytes);
    Ok(take(&mut snapshot.without_erased(excerpt, &mut content))?)
}

/// Returns `None` for other streams, and after any failure: [`read`] then finds and describes its cause.
fn read_short_table(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    excerpt: Excerpt<'_>,
    progress: &Progress,
) -> Option<Vec<u8>> {
    let (meta, lists) = (&excerpt.stream.meta, &excerpt.stream.lists[..]);
    if meta.kind != StreamKind::Table || progress.stop.load(Ordering::Relaxed) {
        return None;
    }
    let listed = match lists {
        [] if meta.bytes == 0 => return Some(Vec::new()),
        [listed] if listed.bytes <= SHORT_STREAM_LEN_MAX => listed,
        _ => return None,
    };
    let mut opener = Opener::new(&snapshot.identities).ok()?;
    let extents = read_list(blocks, &mut opener, listed, progress)
        .ok()?
        .ok()?;
    let recent = snapshot.shared_segments.0.lock();
    let mut recent = recent.unwrap_or_else(PoisonError::into_inner);
    let mut bytes = Vec::new();
    for part in Part::group(&excerpt.clip(extents, 0)) {
        let key = SegmentKey::of(&part.segment);
        let plain = match recent.remove(&key) {
            Some(plain) => plain,
            None => open_segment(blocks, Some(&mut opener), &part.segment, progress)
                .ok()?
                .ok()?,
        };
        bytes.append(&mut part.copy(&plain));
        if part.is_partial() {
            recent.insert(key, plain);
        }
    }
    (bytes.len() as u64 == meta.bytes).then_some(bytes)
}

/// Undamaged content that is in memory.
struct WholeContent<'a>(&'a [u8]);

impl Read for WholeContent<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.0.read(out)
    }
}

impl BufRead for WholeContent<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        Ok(self.0)
    }

    fn consume(&mut self, len: usize) {
        self.0.consume(len);
    }
}

impl Content for WholeContent<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        &[]
    }
}
