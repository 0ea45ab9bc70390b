//! Encodes and merges sorted entries of the index.
//!
//! An entry has the length of its key and that of its value in four bytes each, and then both.

use std::{collections::BTreeMap, io, iter};

/// Stands for the length of a removed value.
const REMOVED: u32 = u32::MAX;
const LENGTHS_SIZE: usize = 8;

// The first byte of a key says what the entry is. Derived entries come first.
pub(super) const BLOCK: u8 = b'b';
/// Value of a table that only describes blocks.
pub(super) const BLOCK_VALUE: u8 = b'c';
pub(super) const PACK: u8 = b'p';
/// Number of times that the index was rebuilt.
pub(super) const REBUILDS: u8 = b'r';
pub(super) const VALUE: u8 = b't';
/// Pack that a rebuild could not read. No prune sees it, so it stays if it comes back.
pub(super) const LOST_PACK: u8 = b'u';

/// A key and its value. `None` hides older values.
pub(super) type Entry<T = Vec<u8>> = (T, Option<T>);
pub(super) type EntryMap = BTreeMap<Vec<u8>, Option<Vec<u8>>>;
/// Entries in the order of their keys.
pub(super) type Sorted<'a> = Box<dyn Iterator<Item = io::Result<Entry>> + 'a>;

/// Returns true for an entry that the packs can give back, or that only saves work. No other entry goes to the bucket.
pub(super) fn is_derived(key: &[u8]) -> bool {
    key.first() < Some(&PACK)
}

pub(super) fn push(bytes: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) {
    let len = |bytes: &[u8]| u32::try_from(bytes.len()).expect("keys and values have limits");
    bytes.extend_from_slice(&len(key).to_be_bytes());
    bytes.extend_from_slice(&value.map_or(REMOVED, len).to_be_bytes());
    bytes.extend_from_slice(key);
    bytes.extend_from_slice(value.unwrap_or_default());
}

/// Returns the size of the encoded entries in bytes.
pub(super) fn size(entries: &EntryMap) -> u64 {
    let sizes = entries
        .iter()
        .map(|(key, value)| LENGTHS_SIZE + key.len() + value.as_ref().map_or(0, Vec::len));
    sizes.sum::<usize>() as u64
}

pub(super) fn take_array<const N: usize>(bytes: &mut &[u8]) -> io::Result<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk().ok_or_else(malformed)?;
    *bytes = rest;
    Ok(*first)
}

pub(super) fn take_u32(bytes: &mut &[u8]) -> io::Result<u32> {
    take_array(bytes).map(u32::from_be_bytes)
}

pub(super) fn take<'a>(bytes: &mut &'a [u8]) -> io::Result<Entry<&'a [u8]>> {
    let key_len = take_u32(bytes)?;
    let value_len = take_u32(bytes)?;
    let mut next = |len: u32| bytes.split_off(..len as usize).ok_or_else(malformed);
    let key = next(key_len)?;
    Ok((
        key,
        (value_len != REMOVED)
            .then(|| next(value_len))
            .transpose()?,
    ))
}

/// Decodes entries whose keys ascend.
pub(super) fn decode(mut bytes: &[u8]) -> io::Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    while !bytes.is_empty() {
        let (key, value) = take(&mut bytes)?;
        if entries
            .last()
            .is_some_and(|(last, _)| last.as_slice() >= key)
        {
            return Err(malformed());
        }
        entries.push((key.to_vec(), value.map(<[u8]>::to_vec)));
    }
    Ok(entries)
}

/// Merges sources. If several have a key, the first one counts.
pub(super) fn merge(sources: Vec<Sorted<'_>>) -> Sorted<'_> {
    let mut sources: Vec<_> = sources.into_iter().map(Iterator::peekable).collect();
    Box::new(iter::from_fn(move || {
        // An error has no key, and so comes first.
        let keys = sources
            .iter_mut()
            .enumerate()
            .filter_map(|(index, source)| {
                Some((source.peek()?.as_ref().ok().map(|(key, _)| key), index))
            });
        let (_, first) = keys.min()?;
        let entry = sources[first].next()?;
        if let Ok((key, _)) = &entry {
            for source in &mut sources[first + 1..] {
                source.next_if(|older| older.as_ref().is_ok_and(|older| older.0 == *key));
            }
        }
        Some(entry)
    }))
}

/// Returns the entries, or the error as the only item.
pub(super) fn or_error<'a>(
    entries: io::Result<impl Iterator<Item = io::Result<Entry>> + 'a>,
) -> Sorted<'a> {
    match entries {
        Ok(entries) => Box::new(entries),
        Err(error) => Box::new(iter::once(Err(error))),
    }
}

pub(super) fn malformed() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "the index has a malformed record",
    )
}
