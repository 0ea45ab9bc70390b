//! Moves old entries of a log into CAR files, with their sealed details.

use std::{path::Path, sync::atomic::Ordering};

use cid::Cid;
use jiff::{Span, tz::TimeZone};
use protocol::{
    block::Block,
    log::{
        archive::{ARCHIVE_BUNDLES_MAX, ArchivedRange},
        entry::{SUBJECTS_MAX, UnverifiedEntry},
    },
};
use snapshot::{clock, progress::Progress};
use store::{
    StoreError,
    log::{Archiver, BUNDLE_WIDTH, LogReader},
};

use super::{
    LogError,
    details::{self, DetailsError},
    paths,
    state::{key_history, verified_checkpoint},
};

/// Error when entries are archived.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveLogError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Details(#[from] DetailsError),
    #[error("the home has no such log")]
    NoLog,
    #[error("the age is out of range")]
    Age(#[source] jiff::Error),
    /// The user asked to stop. Finished archives remain.
    #[error("interrupted")]
    Interrupted,
}

impl From<StoreError> for ArchiveLogError {
    fn from(error: StoreError) -> Self {
        Self::Log(error.into())
    }
}

/// Selection of entries to archive.
#[derive(Clone, Copy, Debug)]
pub struct ArchiveSelection {
    /// CID of the first entry of a followed log, or `None` for the node's own log.
    pub followed: Option<Cid>,
    /// Upper limit for the timestamps of the entries, in milliseconds since 1970.
    pub before_ms: u64,
}

/// Result of archiving.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveReport {
    /// New archives.
    pub archives: Vec<ArchivedRange>,
    /// Number of bytes freed in the entries file of the log.
    pub freed: u64,
    /// Number of remaining old entries. Another run can archive them.
    pub left: u64,
}

/// Converts an age to a time in milliseconds since 1970.
///
/// # Errors
/// The time is out of range.
pub fn age_to_time_ms(age: Span) -> Result<u64, ArchiveLogError> {
    let now = clock::now().to_zoned(TimeZone::UTC);
    let then = now.checked_sub(age.abs()).map_err(ArchiveLogError::Age)?;
    Ok(u64::try_from(then.timestamp().as_millisecond()).unwrap_or(0))
}

/// Returns the number of entries that are old enough but not archived yet.
///
/// # Errors
/// The home has no such log, or it cannot be read.
pub fn archivable_entries(home: &Path, which: ArchiveSelection) -> Result<u64, ArchiveLogError> {
    let archiver = open(home, which)?;
    let next = archiver.index().end();
    Ok(old_bundles(archiver.reader(), next, which.before_ms)? * BUNDLE_WIDTH)
}

/// Archives the full bundles in which all entries are old enough, starting after the existing archives. Never
/// archives the last bundle. Then removes the entries from the entries file. They remain readable as before.
///
/// # Errors
/// The home has no such log, or its files cannot be read or written. No entry is lost, and a later run
/// continues.
pub fn archive(
    home: &Path,
    which: ArchiveSelection,
    progress: &Progress,
) -> Result<ArchiveReport, ArchiveLogError> {
    let mut archiver = open(home, which)?;
    let checkpoint = verified_checkpoint(archiver.reader(), &key_history(archiver.reader())?)?;
    let next = archiver.index().end();
    let mut left = old_bundles(archiver.reader(), next, which.before_ms)?;
    progress
        .bytes_total
        .store(left * BUNDLE_WIDTH, Ordering::Relaxed);
    let mut done = ArchiveReport {
        // Also free the entries of an interrupted run.
        freed: archiver.free()?,
        ..ArchiveReport::default()
    };
    let mut kept = archiver.index().archives().last().copied();
    while left > 0 && done.archives.len() < SUBJECTS_MAX {
        if progress.stop.load(Ordering::Relaxed) {
            return Err(ArchiveLogError::Interrupted);
        }
        let bundles = left.min(ARCHIVE_BUNDLES_MAX);
        let archived = archiver.write(bundles, &checkpoint, &mut |entry| {
            match which.followed {
                None => find_details(home, entry),
                // The details of other nodes are not in this home.
                Some(_) => Ok(None),
            }
        })?;
        done.freed += archiver.free()?;
        for archived in kept.take().into_iter().chain([archived]) {
            remove_details(home, archiver.reader(), &archived)?;
        }
        done.archives.push(archived);
        left -= bundles;
        let read = done.archives.iter().map(|one| one.end - one.first).sum();
        progress.bytes_read.store(read, Ordering::Relaxed);
    }
    if let Some(archived) = kept {
        remove_details(home, archiver.reader(), &archived)?;
    }
    done.left = left * BUNDLE_WIDTH;
    Ok(done)
}

fn open(home: &Path, which: ArchiveSelection) -> Result<Archiver, ArchiveLogError> {
    let dir = match &which.followed {
        None => paths::own_dir(home),
        Some(genesis) => paths::followed_dir(home, genesis),
    };
    Archiver::open(&dir)?.ok_or(ArchiveLogError::NoLog)
}

/// Returns the number of full bundles from an entry on that only contain older entries. Does not count the
/// last bundle of the log.
fn old_bundles(reader: &LogReader, from: u64, before_ms: u64) -> Result<u64, ArchiveLogError> {
    let last = reader.head().size.saturating_sub(1) / BUNDLE_WIDTH;
    let first = from / BUNDLE_WIDTH;
    for bundle in first..last {
        let begin = bundle * BUNDLE_WIDTH;
        for (index, bytes) in (begin..).zip(reader.entries(begin..begin + BUNDLE_WIDTH)?) {
            let entry = UnverifiedEntry::parse(&bytes)
                .map_err(|reason| LogError::Entry { index, reason })?;
            if entry.fields_unverified().time_ms >= before_ms {
                return Ok(bundle - first);
            }
        }
    }
    Ok(last.saturating_sub(first))
}

/// Returns the sealed details of an entry, if they are in this home.
fn find_details(home: &Path, entry: &[u8]) -> Result<Option<Block>, StoreError> {
    let entry = UnverifiedEntry::parse(entry).ok();
    let fields = entry.as_ref().map(UnverifiedEntry::fields_unverified);
    let Some((seq, cid)) = fields.and_then(|fields| Some((fields.seq, fields.sealed?))) else {
        return Ok(None);
    };
    match details::read_file(home, seq, &cid) {
        Ok(block) => Ok(block),
        // Damaged details are useless, and the entry is valid without them.
        Err(error) => {
            tracing::warn!(%error, "cannot archive the details of an entry");
            Ok(None)
        }
    }
}

/// Removes the files of details that are in an archive.
fn remove_details(
    home: &Path,
    reader: &LogReader,
    archived: &ArchivedRange,
) -> Result<(), ArchiveLogError> {
    let sealed = match reader.archived_details(archived.first) {
        // The user has moved the archive.
        Ok(None) | Err(StoreError::ArchiveMissing { .. }) => return Ok(()),
        Ok(Some(sealed)) => sealed,
        Err(error) => return Err(error.into()),
    };
    let mut cids = Vec::new();
    for cid in sealed.cids() {
        if sealed.block(cid)?.is_some() {
            cids.push(*cid);
        }
    }
    Ok(details::remove(home, archived.first..archived.end, &cids)?)
}
