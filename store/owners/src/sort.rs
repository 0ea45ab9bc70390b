//! Sorts more records than fit in memory. Records consist of numbers and keyed hashes.

use std::{cmp::Reverse, collections::BinaryHeap, fs::File, io, ops::Range};

use system::files::FileExt;
use zeroize::Zeroizing;

use crate::PrivacyError;

/// Memory in bytes for the records of one sorter. Tests use little, so that they need files.
const MEMORY: usize = if cfg!(test) { 1 << 10 } else { 8 << 20 };
/// Number of records to write at once.
const RECORDS_PER_WRITE: usize = 4096;

/// Returns a key that is never stored, so that hashes in temporary files are useless after the process has ended.
pub fn random_key() -> Result<Zeroizing<[u8; 32]>, PrivacyError> {
    let mut key = Zeroizing::new([0; 32]);
    getrandom::fill(&mut *key).map_err(|_| PrivacyError::Random)?;
    Ok(key)
}

/// Returns the first 128 bits of a keyed hash.
pub fn keyed_hash(key: &[u8; 32], bytes: &[u8]) -> [u64; 2] {
    let hash = blake3::keyed_hash(key, bytes);
    let (words, _) = hash.as_bytes().as_chunks();
    [words[0], words[1]].map(u64::from_le_bytes)
}

/// Temporary file without a name, which the first write creates.
#[derive(Debug, Default)]
pub struct RecordFile<const N: usize> {
    file: Option<File>,
    pub len: u64,
}

impl<const N: usize> RecordFile<N> {
    pub fn append(&mut self, records: &[[u64; N]]) -> io::Result<()> {
        for part in records.chunks(RECORDS_PER_WRITE) {
            let file = match &mut self.file {
                Some(file) => file,
                none => none.insert(tempfile::tempfile()?),
            };
            let words: Vec<[u8; 8]> = part
                .as_flattened()
                .iter()
                .map(|word| word.to_ne_bytes())
                .collect();
            file.write_all_at(words.as_flattened(), self.len * 8 * N as u64)?;
            self.len += part.len() as u64;
        }
        Ok(())
    }

    /// Returns all records, a few thousand at a time.
    pub fn parts(&self) -> impl Iterator<Item = io::Result<Vec<[u64; N]>>> {
        (0..self.len)
            .step_by(RECORDS_PER_WRITE)
            .map(|start| self.read(start..self.len.min(start + RECORDS_PER_WRITE as u64)))
    }

    pub fn read(&self, records: Range<u64>) -> io::Result<Vec<[u64; N]>> {
        let mut words = vec![[[0; 8]; N]; (records.end - records.start) as usize];
        if let Some(file) = &self.file {
            file.read_exact_at(
                words.as_flattened_mut().as_flattened_mut(),
                records.start * 8 * N as u64,
            )?;
        }
        Ok(words
            .into_iter()
            .map(|record| record.map(u64::from_ne_bytes))
            .collect())
    }
}

/// Collects records, and returns them in ascending order.
#[derive(Debug, Default)]
pub struct Sorter<const N: usize> {
    file: RecordFile<N>,
    recent: Vec<[u64; N]>,
}

impl<const N: usize> Sorter<N> {
    const RUN_LEN: usize = MEMORY / (8 * N);

    pub fn push(&mut self, record: [u64; N]) -> io::Result<()> {
        if self.recent.len() == Self::RUN_LEN {
            self.spill()?;
        }
        self.recent.push(record);
        Ok(())
    }

    fn spill(&mut self) -> io::Result<()> {
        self.recent.sort_unstable();
        self.file.append(&self.recent)?;
        self.recent.clear();
        Ok(())
    }

    /// Passes all records to `visit`, with their duplicates.
    pub fn drain<E: From<io::Error>>(
        mut self,
        mut visit: impl FnMut([u64; N]) -> Result<(), E>,
    ) -> Result<(), E> {
        if self.file.len == 0 {
            self.recent.sort_unstable();
            return self.recent.into_iter().try_for_each(visit);
        }
        self.spill()?;
        drop(self.recent);
        let file = self.file;
        let run = |start: u64| {
            (
                start..file.len.min(start + Self::RUN_LEN as u64),
                Vec::new().into_iter(),
            )
        };
        let mut runs: Vec<_> = (0..file.len).step_by(Self::RUN_LEN).map(run).collect();
        let (count, step) = (runs.len(), (Self::RUN_LEN / runs.len()).max(16) as u64);
        let mut next = |number: usize| -> io::Result<_> {
            let (unread, buffer) = &mut runs[number];
            if buffer.len() == 0 {
                let end = unread.end.min(unread.start + step);
                *buffer = file.read(unread.start..end)?.into_iter();
                unread.start = end;
            }
            Ok(buffer.next().map(|record| Reverse((record, number))))
        };
        let mut heads = BinaryHeap::new();
        for number in 0..count {
            heads.extend(next(number)?);
        }
        while let Some(Reverse((record, number))) = heads.pop() {
            visit(record)?;
            heads.extend(next(number)?);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn sorts_like_a_vector(mut records in proptest::collection::vec([0..9_u64, 0..99_u64], 0..700)) {
            let (mut sorter, mut sorted) = (Sorter::default(), Vec::new());
            records.iter().try_for_each(|record| sorter.push(*record)).unwrap();
            sorter.drain(|record| { sorted.push(record); io::Result::Ok(()) }).unwrap();
            records.sort_unstable();
            assert_eq!(sorted, records);
        }
    }
}
