//! Searches a log that is too long to read each time.
//!
//! A file in `HOME/cache/searches` has a hash, the indices of the entries with an action, and the number of searched entries. The
//! hash also covers the last of these entries, whose link to its predecessor covers all earlier ones.

use std::{fs, path::Path};

use cid::Cid;
use data_encoding::HEXLOWER;
use memchr::memmem::Finder;
use protocol::{
    block::sha256,
    log::{
        entry::{Action, EntryFields, UnverifiedEntry},
        keys::Validity,
    },
};
use snapshot::disk::durable_file;
use store::{Disk, log::LogReader};

use crate::{LogError, key_history, paths::make_dir, prove::find_newest};

/// Number of new entries from which the result of a search is worth a write.
const SEARCHED_MIN: u64 = 1024;

/// Returns all entries with a rare action, without revoked ones. A repeated search reads only these and the new entries.
pub fn rare_entries(
    home: &Path,
    log: &LogReader,
    action: &Action,
) -> Result<Vec<(Cid, EntryFields)>, LogError> {
    let keys = key_history(log)?;
    let mut found = Vec::new();
    for index in indices(home, log, action)? {
        if keys.validity(index) == Validity::Valid {
            let entry = parse(index, &log.entry(index)?)?;
            found.push((entry.cid(), entry.fields_unverified().clone()));
        }
    }
    Ok(found)
}

/// Returns the first result that `pick` gives for the entries with these actions, from the newest on. Leaves out revoked entries.
pub fn pick_newest_of<T>(
    log: &LogReader,
    actions: &[Action],
    mut pick: impl FnMut(&EntryFields) -> Option<T>,
) -> Result<Option<T>, LogError> {
    let keys = key_history(log)?;
    let finders = Vec::from_iter(actions.iter().map(|action| Finder::new(action.as_str())));
    let mut picked = None;
    find_newest(log, |index, bytes| {
        if keys.validity(index) == Validity::Valid
            && finders.iter().any(|finder| finder.find(bytes).is_some())
        {
            let entry = parse(index, bytes)?;
            if actions.contains(&entry.fields_unverified().action) {
                picked = pick(entry.fields_unverified());
            }
        }
        Ok(picked.is_some())
    })?;
    Ok(picked)
}

/// Returns the indices of the entries with an action, also of revoked ones.
pub(crate) fn indices(home: &Path, log: &LogReader, action: &Action) -> Result<Vec<u64>, LogError> {
    let cache = home.join("cache");
    let directory = cache.join("searches");
    let id = HEXLOWER.encode(&sha256(&log.entry(0)?)[..16]);
    let path = directory.join(format!("{id}-{}", action.as_str()));
    let mut found = remembered(&path, log).unwrap_or_default();
    let first = found.pop().unwrap_or(0);
    let finder = Finder::new(action.as_str());
    find_newest(log, |index, bytes| {
        if index >= first
            && finder.find(bytes).is_some()
            && parse(index, bytes)?.fields_unverified().action == *action
        {
            found.push(index);
        }
        Ok(index <= first)
    })?;
    found.sort_unstable();
    let size = log.head().size;
    if size.saturating_sub(first) >= SEARCHED_MIN {
        let numbers = Vec::from_iter(
            found
                .iter()
                .chain([&size])
                .flat_map(|number| number.to_be_bytes()),
        );
        let hash = sha256(&[&numbers[..], &log.entry(size - 1)?].concat());
        let written = [cache, directory]
            .iter()
            .try_for_each(|one| make_dir(&Disk::default(), one))
            .and_then(|()| durable_file::replace(&path, &[&hash[..], &numbers].concat()));
        if let Err(error) = written {
            tracing::debug!(%error, "cannot remember a search in the log");
        }
    }
    Ok(found)
}

fn remembered(path: &Path, log: &LogReader) -> Option<Vec<u64>> {
    let file = fs::read(path).ok()?;
    let (hash, bytes) = file.split_first_chunk::<32>()?;
    let numbers = Vec::from_iter(bytes.as_chunks().0.iter().copied().map(u64::from_be_bytes));
    let size = numbers
        .last()
        .filter(|size| (1..=log.head().size).contains(*size))?;
    let last = log.entry(size - 1).ok()?;
    (*hash == sha256(&[bytes, &last].concat())).then_some(numbers)
}

fn parse(index: u64, bytes: &[u8]) -> Result<UnverifiedEntry, LogError> {
    UnverifiedEntry::parse(bytes).map_err(|reason| LogError::Entry { index, reason })
}
