//! Checks in advance that the home can take another entry of the log.

use std::io::Write;

use snapshot::home::Home;

use crate::LogError;

/// Bytes that one operation can add: its entry, a checkpoint, hashes, and encrypted details.
const ENTRY_SPACE: usize = 128 << 10;

/// Checks that an operation can be recorded, for operations that write nothing else to the home.
///
/// # Errors
/// The home is on a full or read-only disk, or this user may not write to it.
pub fn check_disk_space(home: &Home) -> Result<(), LogError> {
    // The file has no name, so that a crash leaves nothing.
    tempfile::tempfile_in(home.path())
        .and_then(|mut file| file.write_all(&[0; ENTRY_SPACE]))
        .map_err(|cause| LogError::NotWritable { cause })
}
