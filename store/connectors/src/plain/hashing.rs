//! Hashes the files of a folder while they are written.

use std::io::{self, Write};

/// Writer that passes all bytes on.
pub(super) struct Hashing<W> {
    out: W,
    hasher: blake3::Hasher,
}

impl<W> Hashing<W> {
    pub(super) fn new(out: W) -> Self {
        let hasher = blake3::Hasher::new();
        Self { out, hasher }
    }

    /// Returns the BLAKE3 hash of the bytes so far, in hexadecimal.
    pub(super) fn hash(&self) -> String {
        self.hasher.finalize().to_string()
    }
}

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let len = self.out.write(bytes)?;
        self.hasher.update(&bytes[..len]);
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
