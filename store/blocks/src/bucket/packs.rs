//! Uploads packs, and reads blocks from them.

use std::{
    collections::VecDeque,
    fs::File,
    io,
    ops::Range,
    path::Path,
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use system::files::FileExt;

use super::{
    entries::{malformed, take_array},
    objects::Objects,
};
use crate::backing::ObjectId;

/// Size in bytes of the aligned ranges in which small blocks are read, because their neighbours are mostly needed too.
const WINDOW_SIZE: u64 = 256 << 10;
/// Number of such ranges that an open store keeps.
const WINDOWS_MAX: usize = 8;
/// Size in bytes from which an upload needs one of [`LARGE_UPLOADS`].
const LARGE_SIZE: u64 = 2 << 20;

/// Limits the large packs in the memory of a process that exports many tenants at once.
static LARGE_UPLOADS: [Mutex<()>; 3] = [const { Mutex::new(()) }; 3];
static NEXT_UPLOAD: AtomicUsize = AtomicUsize::new(0);

#[derive(Clone, Copy, Debug)]
pub(super) struct Pack {
    pub(super) id: ObjectId,
    pub(super) len: u64,
}

impl Pack {
    pub(super) fn upload(objects: &Objects, path: &Path, len: u64) -> io::Result<Self> {
        let _slot = (len >= LARGE_SIZE).then(|| {
            LARGE_UPLOADS[NEXT_UPLOAD.fetch_add(1, Ordering::Relaxed) % LARGE_UPLOADS.len()].lock()
        });
        let id = objects.put(read_file(path, 0..len)?)?;
        Ok(Self { id, len })
    }

    pub(super) fn encode(self) -> Vec<u8> {
        [&self.id.0[..], &self.len.to_be_bytes()].concat()
    }

    pub(super) fn decode(mut bytes: &[u8]) -> io::Result<Self> {
        Ok(Self {
            id: ObjectId(take_array(&mut bytes)?),
            len: u64::from_be_bytes(take_array(&mut bytes)?),
        })
    }
}

/// Recently read ranges of packs, the last used first.
#[derive(Debug, Default)]
pub(super) struct Windows(Mutex<VecDeque<Window>>);

#[derive(Debug)]
struct Window {
    id: ObjectId,
    start: u64,
    bytes: Vec<u8>,
}

impl Window {
    fn slice(&self, range: &Range<u64>) -> Option<&[u8]> {
        let start = range.start.checked_sub(self.start)?;
        self.bytes
            .get(start as usize..(range.end - self.start) as usize)
    }
}

impl Windows {
    pub(super) fn read(
        &self,
        objects: &Objects,
        pack: Pack,
        range: Range<u64>,
    ) -> io::Result<Vec<u8>> {
        if range.end > pack.len {
            return Err(malformed());
        }
        if range.is_empty() {
            return Ok(Vec::new());
        }
        if range.end - range.start >= WINDOW_SIZE {
            return objects.read(pack.id, range);
        }
        let window = if let Some(window) = self.take(pack.id, &range) {
            window
        } else {
            let start = range.start - range.start % WINDOW_SIZE;
            let end = range.end.next_multiple_of(WINDOW_SIZE).min(pack.len);
            Window {
                id: pack.id,
                start,
                bytes: objects.read(pack.id, start..end)?,
            }
        };
        let block = window.slice(&range).ok_or_else(malformed)?.to_vec();
        let mut windows = self.0.lock().expect("no panic while it is held");
        windows.truncate(WINDOWS_MAX - 1);
        windows.push_front(window);
        Ok(block)
    }

    fn take(&self, id: ObjectId, range: &Range<u64>) -> Option<Window> {
        let mut windows = self.0.lock().expect("no panic while it is held");
        let index = windows
            .iter()
            .position(|window| window.id == id && window.slice(range).is_some())?;
        windows.remove(index)
    }
}

pub(super) fn read_file(path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; (range.end - range.start) as usize];
    File::open(path)?.read_exact_at(&mut bytes, range.start)?;
    Ok(bytes)
}
