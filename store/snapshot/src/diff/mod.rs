//! Compares two snapshots.

mod files;
mod rows;

use std::{
    collections::{BTreeMap, HashMap},
    sync::atomic::Ordering,
};

use protocol::{
    manifest::{Stream, StreamMeta},
    seal::Opener,
};

use crate::{
    blocks::Blocks,
    format1,
    open::OpenSnapshot,
    progress::Progress,
    reading::{ContentsError, StreamDamage, read_list},
};

pub use files::{Tree, diff_files};
pub use rows::{RowDiff, Table, diff_rows};

/// Difference of a stream between two snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamChange {
    /// Only the second snapshot has the stream.
    Added,
    /// Only the first snapshot has the stream.
    Removed,
    Changed,
    Same,
}

/// Comparison of one stream.
#[derive(Clone, Debug)]
pub struct StreamDiff<'a> {
    pub source: String,
    pub stream: String,
    pub change: StreamChange,
    /// The stream in each snapshot that has it.
    pub streams: [Option<&'a Stream>; 2],
    /// Size before and after, in bytes.
    pub bytes: [Option<u64>; 2],
    /// Number of rows before and after, if the stream is a table.
    pub rows: [Option<u64>; 2],
    /// Bytes of chunks that only the first or only the second snapshot has in this stream.
    pub only: [u64; 2],
}

/// Compares two snapshots, stream by stream. Fails if a list of a changed stream is damaged.
pub fn diff<'a>(
    blocks: &dyn Blocks,
    before: &'a OpenSnapshot,
    after: &'a OpenSnapshot,
    progress: &Progress,
) -> Result<Vec<StreamDiff<'a>>, ContentsError> {
    let mut streams: BTreeMap<(String, String), [Option<&Stream>; 2]> = BTreeMap::new();
    for (side, snapshot) in [before, after].into_iter().enumerate() {
        for stream in &snapshot.manifest.streams {
            let source = &snapshot.manifest.sources[stream.meta.source as usize].name;
            let name = format!("{} {:?}", stream.meta.name, stream.meta.kind);
            streams.entry((source.clone(), name)).or_default()[side] = Some(stream);
        }
    }
    let mut found = Vec::with_capacity(streams.len());
    for ((source, _), [old, new]) in streams {
        let name = |s: &Stream| s.meta.name.clone();
        let change = match (old, new) {
            (Some(old), Some(new))
                if old.meta.content == new.meta.content
                    || format1::have_same_content(
                        blocks,
                        [(before, old), (after, new)],
                        progress,
                    )? =>
            {
                StreamChange::Same
            }
            (Some(_), Some(_)) => StreamChange::Changed,
            (Some(_), None) => StreamChange::Removed,
            (None, _) => StreamChange::Added,
        };
        let mut segments: HashMap<[u8; 32], [u64; 2]> = HashMap::new();
        if change == StreamChange::Changed {
            for (side, (snapshot, stream)) in [(before, old), (after, new)].into_iter().enumerate()
            {
                count_bytes(blocks, snapshot, stream, side, &mut segments, progress)?;
            }
        }
        let only = |side: usize| match [old, new] {
            [Some(_), Some(_)] => segments
                .values()
                .map(|used| used[side].saturating_sub(used[1 - side]))
                .sum(),
            sides => sides[side].map_or(0, |stream| stream.meta.bytes),
        };
        let of = |field: &dyn Fn(&StreamMeta) -> Option<u64>| {
            [old, new].map(|s| s.and_then(|s| field(&s.meta)))
        };
        found.push(StreamDiff {
            source,
            stream: old.or(new).map(name).unwrap_or_default(),
            change,
            streams: [old, new],
            bytes: of(&|meta| Some(meta.bytes)),
            rows: of(&|meta| meta.rows),
            only: [only(0), only(1)],
        });
    }
    Ok(found)
}

fn count_bytes(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    stream: Option<&Stream>,
    side: usize,
    segments: &mut HashMap<[u8; 32], [u64; 2]>,
    progress: &Progress,
) -> Result<(), ContentsError> {
    // Creating an opener fails only if memory ran out.
    let (Some(stream), Ok(mut opener)) = (stream, Opener::new(&snapshot.identities)) else {
        return Ok(());
    };
    let mut offset = 0_u64;
    for listed in &stream.lists {
        if progress.stop.load(Ordering::Relaxed) {
            break;
        }
        let extents = read_list(blocks, &mut opener, listed, progress)?.map_err(|reason| {
            ContentsError::Damaged(StreamDamage {
                stream: stream.meta.name.clone(),
                part: None,
                cid: listed.cid(),
                offset,
                bytes: listed.bytes,
                reason,
            })
        })?;
        offset = offset.saturating_add(listed.bytes);
        for extent in extents {
            segments.entry(extent.segment.hash).or_default()[side] += u64::from(extent.len);
        }
    }
    Ok(())
}
