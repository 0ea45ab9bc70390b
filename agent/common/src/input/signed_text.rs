//! Reads proofs, checkpoints and statements, which often arrive by e-mail.

use std::{fs::File, io::Read, path::Path};

use crate::Error;

/// Reads a file as this program wrote it, up to one byte more than `size_max`.
///
/// No signed text contains a byte order mark or a carriage return. A program that adds them must not make an honest log look forged.
pub fn read_signed(path: &Path, size_max: usize) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    // UTF-16 doubles the size, and CRLF can do so again.
    let saved_size_max = 4 * size_max + 2;
    File::open(path)
        .and_then(|file| file.take(saved_size_max as u64 + 1).read_to_end(&mut bytes))
        .map_err(|cause| Error::cannot_read(path, &cause))?;
    if bytes.len() <= saved_size_max {
        bytes = protocol::text::as_written(&bytes);
    }
    bytes.truncate(size_max + 1);
    Ok(bytes)
}
