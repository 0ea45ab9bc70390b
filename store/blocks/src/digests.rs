//! Sorted sets of shortened block digests, which can be larger than the memory for them.

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Read, Seek, Write},
    iter::Peekable,
    vec,
};

/// First half of a SHA-256 digest. 16 bytes are enough to tell blocks apart.
pub type ShortDigest = [u8; 16];

/// Maximum number of digests in memory, 16 bytes each. Further ones are written to a temporary file.
const IN_MEMORY_MAX: usize = 2 << 20;

/// Set of digests that is filled first, and then compared with digests in ascending order.
#[derive(Debug)]
pub struct DigestSet {
    recent: Vec<ShortDigest>,
    /// Sorted digests without duplicates, one file for each time that the memory was full.
    files: Vec<File>,
    in_memory_max: usize,
}

impl Default for DigestSet {
    fn default() -> Self {
        Self::with_memory(IN_MEMORY_MAX)
    }
}

impl DigestSet {
    fn with_memory(in_memory_max: usize) -> Self {
        Self {
            recent: Vec::new(),
            files: Vec::new(),
            in_memory_max,
        }
    }

    /// Returns true if nothing was inserted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.recent.is_empty() && self.files.is_empty()
    }

    /// Adds a digest.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be written.
    pub fn insert(&mut self, digest: ShortDigest) -> io::Result<()> {
        if self.recent.len() >= self.in_memory_max {
            self.sort();
            // Many snapshots name the same blocks: often, removing duplicates is enough.
            if self.recent.len() > self.in_memory_max / 2 {
                self.spill()?;
            }
        }
        self.recent.push(digest);
        Ok(())
    }

    /// Begins to compare the set with digests.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be read.
    pub fn cursor(&mut self) -> io::Result<Cursor> {
        self.sort();
        let mut runs = vec![Run::Memory(self.recent.clone().into_iter().peekable())];
        for file in &mut self.files {
            file.rewind()?;
            let mut reader = BufReader::with_capacity(64 << 10, file.try_clone()?);
            let next = read(&mut reader)?;
            runs.push(Run::File { reader, next });
        }
        Ok(Cursor { runs })
    }

    fn sort(&mut self) {
        self.recent.sort_unstable();
        self.recent.dedup();
    }

    fn spill(&mut self) -> io::Result<()> {
        let mut out = BufWriter::new(tempfile::tempfile()?);
        for digest in &self.recent {
            out.write_all(digest)?;
        }
        self.files
            .push(out.into_inner().map_err(io::IntoInnerError::into_error)?);
        self.recent.clear();
        Ok(())
    }
}

/// Position in a [`DigestSet`]. Only one cursor of a set can be used at a time.
#[derive(Debug)]
pub struct Cursor {
    runs: Vec<Run>,
}

#[derive(Debug)]
enum Run {
    Memory(Peekable<vec::IntoIter<ShortDigest>>),
    File {
        reader: BufReader<File>,
        next: Option<ShortDigest>,
    },
}

impl Cursor {
    /// Returns true if the set contains a digest. The digests of successive calls must not descend.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be read.
    pub fn contains(&mut self, digest: &ShortDigest) -> io::Result<bool> {
        let mut found = false;
        for run in &mut self.runs {
            found |= run.advance(digest)? == Some(*digest);
        }
        Ok(found)
    }
}

impl Cursor {
    /// Returns the next digest up to `last`, and skips it.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be read.
    pub fn next_up_to(&mut self, last: &ShortDigest) -> io::Result<Option<ShortDigest>> {
        let mut first: Option<ShortDigest> = None;
        for run in &mut self.runs {
            let next = run.advance(&ShortDigest::default())?;
            first = first.into_iter().chain(next).min();
        }
        let Some(first) = first.filter(|first| first <= last) else {
            return Ok(None);
        };
        for run in &mut self.runs {
            run.skip(&first)?;
        }
        Ok(Some(first))
    }
}

impl Cursor {
    /// Skips all digests before `first`.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be read.
    pub fn skip_before(&mut self, first: &ShortDigest) -> io::Result<()> {
        self.contains(first).map(drop)
    }
}

impl Run {
    fn skip(&mut self, digest: &ShortDigest) -> io::Result<()> {
        match self {
            Self::Memory(digests) => drop(digests.next_if_eq(digest)),
            Self::File { reader, next } if *next == Some(*digest) => *next = read(reader)?,
            Self::File { .. } => {}
        }
        Ok(())
    }

    /// Skips everything before a digest, and returns the next one.
    fn advance(&mut self, to: &ShortDigest) -> io::Result<Option<ShortDigest>> {
        match self {
            Self::Memory(digests) => {
                while digests.next_if(|next| next < to).is_some() {}
                Ok(digests.peek().copied())
            }
            Self::File { reader, next } => {
                while next.is_some_and(|next| next < *to) {
                    *next = read(reader)?;
                }
                Ok(*next)
            }
        }
    }
}

fn read(reader: &mut impl Read) -> io::Result<Option<ShortDigest>> {
    let mut digest = ShortDigest::default();
    match reader.read_exact(&mut digest) {
        Ok(()) => Ok(Some(digest)),
        Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        Err(e) => Err(e),
    }
}

/// Returns the shortened digest of a SHA-256 multihash, or `None` for other hash functions.
pub(crate) fn short(multihash: &[u8]) -> Option<ShortDigest> {
    let digest = multihash.strip_prefix(&SHA2_256)?;
    digest.first_chunk().copied()
}

/// Start of each SHA-256 multihash: the function and the size of the digest.
pub(crate) const SHA2_256: [u8; 2] = [0x12, 0x20];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn digest(number: u16) -> ShortDigest {
        let mut digest = ShortDigest::default();
        digest[..2].copy_from_slice(&number.to_be_bytes());
        digest
    }

    proptest! {
        #[test]
        fn finds_what_was_inserted(
            inserted in proptest::collection::vec(0_u16..200, 0..300),
            memory in 1_usize..400,
        ) {
            let mut set = DigestSet::with_memory(memory);
            for &number in &inserted {
                set.insert(digest(number)).unwrap();
            }
            let inserted: BTreeSet<u16> = inserted.into_iter().collect();
            for _ in 0..2 {
                let mut cursor = set.cursor().unwrap();
                for number in 0..200 {
                    for _ in 0..2 {
                        let found = cursor.contains(&digest(number)).unwrap();
                        prop_assert_eq!(found, inserted.contains(&number));
                    }
                }
            }
            let mut cursor = set.cursor().unwrap();
            for (begin, end) in [(0, 70), (71, 71), (72, 200)] {
                cursor.skip_before(&digest(begin)).unwrap();
                for number in inserted.range(begin..=end) {
                    let next = cursor.next_up_to(&digest(end)).unwrap();
                    prop_assert_eq!(next, Some(digest(*number)));
                }
                prop_assert_eq!(cursor.next_up_to(&digest(end)).unwrap(), None);
            }
        }
    }
}
