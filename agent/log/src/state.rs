//! Reads the state of a stored log: its keys, its latest checkpoint, and entries that a crash left.

use std::io;

use protocol::log::{
    chain::Chain,
    checkpoint::{SignedCheckpoint, UnverifiedCheckpoint},
    entry::{EntryError, UnverifiedEntry},
    keys::KeyHistory,
};
use snapshot::{
    home::{Home, HomeError},
    keys::log::LogKey,
};
use store::log::LogReader;

use super::LogError;

/// Returns the keys that a log has had, and verifies its checkpoint with them. Reads only the entries that change keys, and
/// the last one.
///
/// # Errors
/// An entry or the checkpoint is malformed, or has an invalid signature.
pub fn key_history(reader: &LogReader) -> Result<KeyHistory, LogError> {
    let size = reader.head().size;
    let last = size.checked_sub(1).ok_or(LogError::Empty)?;
    let read = |index| -> Result<UnverifiedEntry, LogError> {
        let entry = reader.entry(index)?;
        UnverifiedEntry::parse(&entry).map_err(|reason| LogError::Entry { index, reason })
    };
    let failed = |index| move |reason| LogError::Keys { index, reason };
    let (mut keys, _) = KeyHistory::begin(read(0)?).map_err(failed(0))?;
    let marks = reader.marks()?.into_iter().filter(|mark| *mark > 0);
    for index in marks.chain([last]) {
        if index > keys.last() {
            keys.admit(read(index)?).map_err(failed(index))?;
        }
    }
    verified_checkpoint(reader, &keys).map(|_| keys)
}

/// Returns the latest checkpoint of a log, verified with its keys.
///
/// # Errors
/// The checkpoint is malformed, or has an invalid signature.
pub(crate) fn verified_checkpoint(
    reader: &LogReader,
    keys: &KeyHistory,
) -> Result<SignedCheckpoint, LogError> {
    let checkpoint = UnverifiedCheckpoint::parse(&reader.head().note)?;
    let (_, signed) = keys.verify(&checkpoint)?;
    Ok(signed)
}

/// Returns true if an entry changes the log's keys, so that verifying later entries needs it.
pub fn is_control(entry: &[u8]) -> bool {
    may_be_control(entry)
        && UnverifiedEntry::parse(entry)
            .is_ok_and(|entry| entry.fields_unverified().control.is_some())
}

/// Fast pre-check for [`is_control`]: can return a false positive, never a false negative.
pub(crate) fn may_be_control(entry: &[u8]) -> bool {
    memchr::memmem::find(entry, b"\x67control").is_some()
}

/// Returns the recovered entries that continue a log, at most `most`, and adds them to its chain.
///
/// # Errors
/// An entry has the format of a later version of the program, which must recover it.
pub fn continue_chain(
    chain: &mut Option<Chain>,
    recovered: Vec<Vec<u8>>,
    most: u64,
) -> Result<Vec<Vec<u8>>, LogError> {
    let mut whole = Vec::new();
    for entry in recovered {
        if whole.len() as u64 == most {
            break;
        }
        let index = chain.as_ref().map_or(0, Chain::next);
        let parsed = match UnverifiedEntry::parse(&entry) {
            Ok(parsed) => parsed,
            Err(reason @ EntryError::LaterVersion { .. }) => {
                return Err(LogError::Entry { index, reason });
            }
            Err(_) => break,
        };
        let is_next = match chain {
            Some(chain) => chain.push(parsed).is_ok(),
            None => match Chain::begin(parsed) {
                Ok((begun, _)) => {
                    *chain = Some(begun);
                    true
                }
                Err(_) => false,
            },
        };
        if !is_next {
            break;
        }
        whole.push(entry);
    }
    Ok(whole)
}

/// Returns the secret key in a home for the next entry of its log.
///
/// # Errors
/// The key is missing, or does not match the log.
pub fn signing_key(home: &Home, keys: &KeyHistory) -> Result<LogKey, LogError> {
    let epoch = keys.epoch();
    let key = match home.log_key(epoch) {
        Err(HomeError::Io { cause, .. }) if cause.kind() == io::ErrorKind::NotFound => {
            return Err(LogError::NoKey { epoch });
        }
        key => key.map_err(LogError::Key)?,
    };
    if key.public() == *keys.key().public() {
        Ok(key)
    } else {
        Err(LogError::OtherKey { epoch })
    }
}
