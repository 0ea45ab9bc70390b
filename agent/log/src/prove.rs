//! Proofs that a log contains an entry. Verifying them only needs the key of the log.

use cid::Cid;
use memchr::memmem::Finder;
use protocol::log::{
    checkpoint::UnverifiedCheckpoint,
    entry::{Action, EntryFields, Outcome, UnverifiedEntry},
    keys::{KeyHistory, Validity},
    proof::{ProofError, UnverifiedProof},
    tree::{leaf_hash, prove_inclusion},
};
use snapshot::home::Home;
use store::{StoreError, log::LogReader};

use super::{
    LogError,
    paths::open_own,
    state::{key_history, signing_key},
};

/// Number of entries to read at a time when searching.
const BATCH_SIZE: u64 = 256;

/// Error when an entry cannot be proven.
#[derive(Debug, thiserror::Error)]
pub enum ProveError {
    #[error(transparent)]
    Log(#[from] LogError),
    /// The proof is invalid, because the stored tree is damaged.
    #[error("the tree of the log is damaged")]
    Proof(#[from] ProofError),
    #[error("no entry of the log is about {cid}")]
    NotFound { cid: Cid },
    #[error("the log has no entry with the action {action:?} about {cid}")]
    NoAction { action: String, cid: Cid },
    #[error("the log has no entry {seq}: its size is {size}")]
    Beyond {
        seq: u64,
        /// Number of entries in the log.
        size: u64,
    },
}

impl From<StoreError> for ProveError {
    fn from(error: StoreError) -> Self {
        Self::Log(error.into())
    }
}

/// Returns the index of the last entry about a CID, or of the entry with this CID. Prefers entries of
/// successful operations. If `action` is given, only considers entries with this action.
///
/// # Errors
/// There is no such entry, or the log cannot be read.
pub fn find(reader: &LogReader, cid: &Cid, action: Option<&str>) -> Result<u64, ProveError> {
    let mut undone = None;
    let found = find_newest(reader, |index, bytes| {
        let entry =
            UnverifiedEntry::parse(bytes).map_err(|reason| LogError::Entry { index, reason })?;
        let fields = entry.fields_unverified();
        if entry.cid() == *cid {
            return Ok(true);
        }
        let is_wanted = action.is_none_or(|action| fields.action.as_str() == action);
        if !is_wanted || !fields.subject.contains(cid) {
            return Ok(false);
        }
        if fields.outcome != Outcome::Ok {
            undone = undone.or(Some(index));
        }
        Ok(fields.outcome == Outcome::Ok)
    })?;
    found.or(undone).ok_or_else(|| match action {
        Some(action) => ProveError::NoAction {
            action: action.to_owned(),
            cid: *cid,
        },
        None => ProveError::NotFound { cid: *cid },
    })
}

/// Returns true if the log of a home says that the home exported this snapshot: an entry of a successful export, signed
/// by a key of the log and not revoked. The same holds for a copy of such a snapshot with new keys.
///
/// # Errors
/// The log cannot be read, or its key is not the home's.
pub fn has_exported(home: &Home, root: &Cid) -> Result<bool, LogError> {
    let Some(reader) = open_own(home.path())? else {
        return Ok(false);
    };
    let keys = key_history(&reader)?;
    signing_key(home, &keys)?;
    // A fast search, so that only a few of possibly millions of entries are parsed.
    let mut root = *root;
    let mut finder = Finder::new(&root.to_bytes()).into_owned();
    let found = find_newest(&reader, |index, bytes| {
        let is_about = finder.find(bytes).is_some() && keys.validity(index) == Validity::Valid;
        let entry = is_about
            .then(|| UnverifiedEntry::parse(bytes).ok())
            .flatten();
        let entry = entry.and_then(|entry| entry.verify(keys.key_at(index)).ok());
        Ok(entry.is_some_and(|entry| {
            let fields = entry.fields();
            // The export of the original is an earlier entry.
            if let [new, old] = fields.subject[..]
                && (&fields.action, fields.outcome, new) == (&Action::REWRITE, Outcome::Ok, root)
            {
                root = old;
                finder = Finder::new(&root.to_bytes()).into_owned();
            }
            // A second subject is a snapshot of others, from which this one was made.
            [Action::EXPORT, Action::ANONYMIZE].contains(&fields.action)
                && fields.outcome == Outcome::Ok
                && fields.subject == [root]
        }))
    })?;
    Ok(found.is_some())
}

/// Returns true if the log of a home has an entry with the session of a run that `matches` accepts.
///
/// # Errors
/// The log cannot be read.
pub fn has_entry_of_run(
    home: &Home,
    session: [u8; 16],
    matches: impl Fn(&EntryFields) -> bool,
) -> Result<bool, LogError> {
    let Some(reader) = open_own(home.path())? else {
        return Ok(false);
    };
    // A UUIDv7 begins with its time in milliseconds. Entries of the run cannot be older.
    let [a, b, c, d, e, f, ..] = session;
    let began_ms = u64::from_be_bytes([0, 0, a, b, c, d, e, f]);
    let mut is_found = false;
    find_newest(&reader, |index, bytes| {
        let entry =
            UnverifiedEntry::parse(bytes).map_err(|reason| LogError::Entry { index, reason })?;
        let fields = entry.fields_unverified();
        is_found = fields.session.0 == session && matches(fields);
        Ok(is_found || fields.time_ms < began_ms)
    })?;
    Ok(is_found)
}

/// Returns the first result that `pick` gives for the entries with this action, from the newest to the oldest.
///
/// # Errors
/// The log cannot be read.
pub fn pick_newest<T>(
    home: &Home,
    action: &Action,
    pick: impl FnMut(&EntryFields) -> Option<T>,
) -> Result<Option<T>, LogError> {
    pick_newest_since(home, action, 0, pick)
}

/// Does what [`pick_newest`] does, but only for the entries from the index `first` on.
pub fn pick_newest_since<T>(
    home: &Home,
    action: &Action,
    first: u64,
    mut pick: impl FnMut(&EntryFields) -> Option<T>,
) -> Result<Option<T>, LogError> {
    let Some(reader) = open_own(home.path())? else {
        return Ok(None);
    };
    // This fast search avoids parsing most entries.
    let finder = Finder::new(action.as_str());
    let mut picked = None;
    find_newest(&reader, |index, bytes| {
        if index < first {
            return Ok(true);
        }
        if finder.find(bytes).is_none() {
            return Ok(false);
        }
        let entry =
            UnverifiedEntry::parse(bytes).map_err(|reason| LogError::Entry { index, reason })?;
        let fields = entry.fields_unverified();
        if fields.action == *action {
            picked = pick(fields);
        }
        Ok(picked.is_some())
    })?;
    Ok(picked)
}

/// Returns the first `most` entries with an action from the index `first` on, with their CIDs. Leaves out revoked entries.
/// The home has verified the signatures before it stored the entries.
pub fn entries_with(
    log: &LogReader,
    first: u64,
    action: &Action,
    most: usize,
) -> Result<Vec<(Cid, EntryFields)>, LogError> {
    let (keys, size) = (key_history(log)?, log.head().size);
    // This fast search avoids parsing most entries.
    let finder = Finder::new(action.as_str());
    let (mut found, mut next) = (Vec::new(), first);
    while next < size && found.len() < most {
        let end = size.min((next / BATCH_SIZE + 1) * BATCH_SIZE);
        for (index, bytes) in (next..).zip(log.entries(next..end)?) {
            if finder.find(&bytes).is_none() || keys.validity(index) != Validity::Valid {
                continue;
            }
            let entry = UnverifiedEntry::parse(&bytes);
            let entry = entry.map_err(|reason| LogError::Entry { index, reason })?;
            if entry.fields_unverified().action == *action {
                found.push((entry.cid(), entry.fields_unverified().clone()));
            }
        }
        next = end;
    }
    found.truncate(most);
    Ok(found)
}

/// Returns the index of the newest entry for which `is_wanted` returns true.
pub(crate) fn find_newest(
    reader: &LogReader,
    mut is_wanted: impl FnMut(u64, &[u8]) -> Result<bool, LogError>,
) -> Result<Option<u64>, LogError> {
    let mut end = reader.head().size;
    while end > 0 {
        let begin = (end - 1) / BATCH_SIZE * BATCH_SIZE;
        let entries = reader.entries(begin..end)?;
        let numbered: Vec<_> = (begin..end).zip(&entries).collect();
        for (index, bytes) in numbered.into_iter().rev() {
            if is_wanted(index, bytes)? {
                return Ok(Some(index));
            }
        }
        end = begin;
    }
    Ok(None)
}

/// Creates a proof for the entry with the given index. The proof contains the entry.
///
/// # Errors
/// The entry does not exist, or the log cannot be read or is invalid.
pub fn prove_entry(reader: &LogReader, seq: u64) -> Result<UnverifiedProof, ProveError> {
    prove(reader, &key_history(reader)?, seq)
}

/// Creates a proof like [`prove_entry`], with a known key history.
pub fn prove(
    reader: &LogReader,
    keys: &KeyHistory,
    seq: u64,
) -> Result<UnverifiedProof, ProveError> {
    let size = reader.head().size;
    if seq >= size {
        return Err(ProveError::Beyond { seq, size });
    }
    let entry = reader.entry(seq)?;
    let node = |level, index| reader.node(level, index);
    let hashes = prove_inclusion(seq, size, node)?;
    let checkpoint = UnverifiedCheckpoint::parse(&reader.head().note).map_err(LogError::from)?;
    let (key, checkpoint) = keys.verify(&checkpoint).map_err(LogError::from)?;
    let proof = UnverifiedProof::new(seq, hashes, checkpoint, Some(entry.clone()))?;
    proof.clone().verify(&leaf_hash(&entry), key)?;
    Ok(proof)
}
