//! Finds the newest complete and authentic state of each server at a holder.

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io::Write,
    path::Path,
};

use holders::copies::state::{StateFile, StateSource};
use jiff::Timestamp;
use system::files::FileExt;

use super::{
    format::{Content, Digest, Part, PartName},
    keys::Trust,
};
use crate::{DeliveryError, periods};

/// Maximum number of files of one server that are read.
const FILES_MAX: usize = 1 << 17;
/// Number of files that are in memory at a time.
const BATCH: usize = 32;

#[derive(Default)]
pub struct Search {
    pub found: Vec<Found>,
    /// True if a part is authentic, whether or not it belongs to a complete state.
    pub has_authentic_part: bool,
}

/// Authentic state, still encrypted.
pub struct Found {
    /// Peer id of the server's home.
    pub server: String,
    /// See [`StateFile::owner`].
    pub owner: String,
    pub time: Timestamp,
    /// True if the holder has parts of a later update, which is unfinished, damaged or forged.
    pub has_later_parts: bool,
    /// Highest serial of any authentic part.
    pub(super) serial: u64,
    /// Serial of the last update of this state.
    pub(super) update: u64,
    spool: File,
    /// Offsets and lengths of the parts in the spool, in their order.
    pub(super) parts: Vec<(u64, usize)>,
}

/// Serials that the files of one owner have.
#[derive(Default)]
struct Serials {
    authentic: Option<u64>,
    /// Leaves out claims.
    named: u64,
}

/// Fetches the states into unnamed files in `scratch`.
pub fn find(source: &StateSource, trust: &Trust, scratch: &Path) -> Result<Search, DeliveryError> {
    let mut by_owner = BTreeMap::<&str, Vec<_>>::new();
    for file in &source.files {
        by_owner
            .entry(&file.owner)
            .or_default()
            .extend(PartName::parse(&file.name).map(|name| (name, file)));
    }
    let mut search = Search::default();
    for mut files in by_owner.into_values() {
        files.sort_by_key(|(name, _)| *name);
        files.truncate(FILES_MAX);
        let mut serials = Serials::default();
        for chain in files.chunk_by(|a, b| a.0.chain == b.0.chain).rev() {
            if let Some(found) = read_chain(source, trust, chain, scratch, &mut serials)? {
                search.found.push(found);
                break;
            }
        }
        search.has_authentic_part |= serials.authentic.is_some();
    }
    // Somebody can have copied an old state to another folder.
    search.found.sort_by_key(|one| {
        (
            one.server.clone(),
            u64::MAX - one.serial,
            one.owner != one.server,
        )
    });
    search.found.dedup_by(|a, b| a.server == b.server);
    Ok(search)
}

/// Each part has the hash of the one before it, so the proof of the last one covers all. Earlier ones can have former keys.
fn read_chain(
    source: &StateSource,
    trust: &Trust,
    files: &[(PartName, &StateFile)],
    scratch: &Path,
    serials: &mut Serials,
) -> Result<Option<Found>, DeliveryError> {
    let failed = DeliveryError::io("write to", scratch);
    let mut spool = tempfile::tempfile_in(scratch).map_err(&failed)?;
    let mut linked = HashMap::<Digest, (Option<Digest>, (u64, usize))>::new();
    let mut end = 0;
    let mut newest: Option<Content> = None;
    for batch in files.chunks(BATCH) {
        let read = source.read(&batch.iter().map(|(_, file)| *file).collect::<Vec<_>>())?;
        for ((name, _), bytes) in batch.iter().zip(read) {
            let part = Part::parse(&bytes).filter(|part| part.content.name == *name);
            let is_authentic = part.as_ref().is_some_and(|part| trust.accepts(part));
            serials.authentic = serials.authentic.max(is_authentic.then_some(name.serial));
            let content = part.map(|part| part.content);
            if content
                .as_ref()
                .is_none_or(|content| !content.body.is_empty())
            {
                serials.named = serials.named.max(name.serial);
            }
            let Some(content) = content.filter(|one| {
                one.previous
                    .is_none_or(|previous| linked.contains_key(&previous))
            }) else {
                continue;
            };
            spool.write_all(&bytes).map_err(&failed)?;
            linked.insert(content.digest(), (content.previous, (end, bytes.len())));
            end += bytes.len() as u64;
            if is_authentic
                && content.ends_update
                && newest
                    .as_ref()
                    .is_none_or(|other| other.name.serial < name.serial)
            {
                newest = Some(content);
            }
        }
    }
    Ok(newest.map(|last| {
        let digests = std::iter::successors(Some(last.digest()), |digest| linked[digest].0);
        let mut parts: Vec<_> = digests.map(|digest| linked[&digest].1).collect();
        parts.reverse();
        Found {
            server: last.server,
            owner: files[0].1.owner.clone(),
            time: periods::time(last.time_ms),
            has_later_parts: serials.named > last.name.serial,
            serial: serials.authentic.unwrap_or_default(),
            update: last.name.serial,
            spool,
            parts,
        }
    }))
}

impl Found {
    pub(super) fn part(&self, index: usize) -> Option<Content> {
        let (offset, len) = *self.parts.get(index)?;
        let mut bytes = vec![0; len];
        self.spool.read_exact_at(&mut bytes, offset).ok()?;
        Some(Part::parse(&bytes)?.content)
    }
}
