//! Reads files with recipients or identities.

use std::{
    io::{self, Read},
    path::Path,
};

use protocol::text::{self, TextError};
use zeroize::Zeroizing;

/// Maximum size of a file with recipients or identities, in bytes.
pub(super) const KEY_FILE_SIZE_MAX: u64 = 1 << 20;

/// Reads a whole key file, and decodes it if it is text. Returns `None` if it is larger than [`KEY_FILE_SIZE_MAX`].
pub(super) fn read_key_file(path: &Path) -> io::Result<Option<Zeroizing<Vec<u8>>>> {
    let file = std::fs::File::open(path)?;
    // Allocate once: a growing vector would leave copies of the secret in memory.
    let size = file.metadata()?.len().min(KEY_FILE_SIZE_MAX) + 1;
    let capacity = usize::try_from(size).expect("at most 1 MiB and a byte");
    let mut bytes = Zeroizing::new(Vec::with_capacity(capacity));
    file.take(KEY_FILE_SIZE_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > KEY_FILE_SIZE_MAX {
        return Ok(None);
    }
    match text::decode(&bytes) {
        Err(error) if error.problem == TextError::Utf32 => Err(error.into()),
        _ => Ok(Some(text::decode_unless_binary(&bytes))),
    }
}
