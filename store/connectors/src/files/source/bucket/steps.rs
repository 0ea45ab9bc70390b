//! Plans the requests for an entry, so that they can run before the entry is written.

use std::ops::Range;

use snapshot::{
    objects::{Fetched, ObjectError, Version},
    reusable::{FoundUnit, KnownFile, ReusedChunk},
};

use crate::files::{
    archive::padding,
    bucket::{Entry, Folder},
};

/// Number of bytes in one request for a large object.
const PART_SIZE: u64 = 2 << 20;
/// Size in bytes up to which an object with an MD5 is read at once, and so can be read again before any of it is written.
/// The tools of AWS upload larger ones in parts, which leaves them without an MD5.
const CHECKED_SIZE_MAX: u64 = 8 << 20;
/// Size in bytes from which the data of an object begins a chunk of its own, and so can be reused without its headers.
pub(super) const APART_SIZE_MIN: u64 = 4 << 10;

/// Part of the work for an entry.
pub(super) struct Step<'a> {
    pub(super) entry: &'a Entry,
    pub(super) action: Action,
}

/// Ranges are those of the data with its padding.
pub(super) enum Action {
    /// Reuses the whole entry.
    Known(FoundUnit),
    /// Writes the headers, and the data before `len`. Has the hash of the data if some of it is reused.
    Begin {
        len: u64,
        hash: Option<blake3::Hash>,
        /// Asks for one byte, and drops it. An archived object has headers, but must be left out before they are written.
        probes: bool,
    },
    Read(Range<u64>),
    /// Has the length of the chunk.
    Reuse(ReusedChunk, u64),
}

/// Answer to the request of a step, or `None` if it needs none.
pub(super) type Answer = Option<Result<Fetched, ObjectError>>;

/// Returns the steps of an entry, each with the number of bytes that it fetches.
pub(super) fn plan(
    entry: &Entry,
    found: Option<FoundUnit>,
) -> impl Iterator<Item = (Step<'_>, u64)> {
    let len = padded_len(entry);
    let has_md5 = entry.version.as_ref().and_then(Version::md5).is_some();
    let (actions, unread) = match found {
        Some(known @ FoundUnit::Complete(_)) => (vec![Action::Known(known)], len),
        // Only all of the data can be compared with an MD5.
        Some(FoundUnit::File(known)) if fits(&known, entry) && !(has_md5 && lacks_data(&known)) => {
            (partly(known), len)
        }
        _ => {
            let is_whole = has_md5 && len <= CHECKED_SIZE_MAX;
            let len = if is_whole { len } else { len.min(PART_SIZE) };
            (
                vec![Action::Begin {
                    len,
                    hash: None,
                    probes: false,
                }],
                len,
            )
        }
    };
    let starts = (unread..len).step_by(PART_SIZE as usize);
    let reads = starts.map(move |start| Action::Read(start..len.min(start + PART_SIZE)));
    actions.into_iter().chain(reads).map(move |action| {
        let size = action.range().map_or(0, |range| range.end - range.start);
        (Step { entry, action }, size)
    })
}

pub(super) fn padded_len(entry: &Entry) -> u64 {
    entry.size().saturating_add(padding(entry.size()) as u64)
}

/// Returns true if the chunks after the first one are the padded data.
fn fits(known: &KnownFile, entry: &Entry) -> bool {
    let data = known.chunks.iter().skip(1).map(|chunk| chunk.len);
    entry.size() >= APART_SIZE_MIN && data.sum::<u64>() == padded_len(entry)
}

fn lacks_data(known: &KnownFile) -> bool {
    known.chunks.iter().skip(1).any(|one| one.reused.is_none())
}

/// Reads only the headers, and the chunks whose segments must be replaced.
fn partly(known: KnownFile) -> Vec<Action> {
    let probes = lacks_data(&known);
    let (hash, mut end) = (Some(known.hash), 0);
    let chunks = known.chunks.into_iter().skip(1).map(|chunk| {
        let start = end;
        end += chunk.len;
        let reuse = |reused| Action::Reuse(reused, chunk.len);
        chunk.reused.map_or(Action::Read(start..end), reuse)
    });
    let begin = Action::Begin {
        len: 0,
        hash,
        probes,
    };
    [begin].into_iter().chain(chunks).collect()
}

impl Action {
    fn range(&self) -> Option<Range<u64>> {
        match self {
            Self::Begin { probes: true, .. } => Some(0..1),
            Self::Begin { len, .. } => Some(0..*len),
            Self::Read(range) => Some(range.clone()),
            Self::Known(_) | Self::Reuse(..) => None,
        }
    }
}

impl Step<'_> {
    pub(super) fn fetch(self, folder: &Folder) -> (Self, Answer) {
        let read = |(range, version): (Range<u64>, &Version)| {
            let range = range.start.min(version.size)..range.end.min(version.size);
            let key = folder.full_key(&self.entry.key);
            let is_padding = range.is_empty() && matches!(self.action, Action::Read(_));
            (!is_padding).then(|| folder.store.read(&key, Some(version), range))
        };
        let request = self.action.range().zip(self.entry.version.as_ref());
        let mut answer = request.and_then(read);
        if let (Action::Begin { probes: true, .. }, Some(Ok(fetched))) = (&self.action, &mut answer)
        {
            fetched.data.clear();
        }
        (self, answer)
    }
}

/// Returns the key of the unit of an object, or `None` if its listing does not show each change of its content.
pub(super) fn unit_key(folder: &Folder, entry: &Entry, owner: &str) -> Option<[u8; 32]> {
    let version = entry.version.as_ref().filter(|one| !one.etag.is_empty())?;
    let mut hasher = blake3::Hasher::new_derive_key("souverain 2 object unit");
    for text in [&folder.url, &*entry.key, entry.path(), &version.etag, owner] {
        hasher.update(&(text.len() as u64).to_le_bytes());
        hasher.update(text.as_bytes());
    }
    hasher.update(&version.size.to_le_bytes());
    hasher.update(&version.modified_ms.to_le_bytes());
    Some(hasher.finalize().into())
}
