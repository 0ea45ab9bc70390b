//! Memory for long rows. A failed allocation aborts the program, so work that grows with its input asks first.

use std::{io, sync::LazyLock};

use system::limits;

/// Address space in bytes that the program needs besides long rows.
const PROGRAM_SIZE: u64 = 300 << 20;
/// Maximum number of bytes that a buffer reserves in advance. Doubling could reserve a second row.
const STEP_MAX: usize = 8 << 20;

/// Limit of `ulimit -v` or `ulimit -d` in bytes.
static LIMIT: LazyLock<Option<u64>> = LazyLock::new(|| {
    let limits = [limits::address_space(), limits::data_size()];
    limits.into_iter().flatten().min()
});

/// Advice for a lack of memory.
pub const HINT: &str = "allow the program more memory (`ulimit -v`); docs/limits.md says how much";

/// Error for work that does not fit the memory of the process. Sizes are in bytes.
#[derive(Debug, thiserror::Error)]
#[error("it can need {} MiB of memory, but the limit of the process is {} MiB", needed >> 20, limit >> 20)]
pub struct TooLittleMemory {
    needed: u64,
    limit: u64,
}

/// Returns true if the process has a limit for its memory.
#[must_use]
pub fn is_limited() -> bool {
    LIMIT.is_some()
}

/// Checks that the limit of the process, if it has one, has room for work that takes `size` bytes.
pub fn check(size: u64) -> Result<(), TooLittleMemory> {
    let needed = PROGRAM_SIZE.saturating_add(size);
    match *LIMIT {
        Some(limit) if limit < needed => Err(TooLittleMemory { needed, limit }),
        _ => Ok(()),
    }
}

/// Appends a part of a row to a buffer. Fails with [`io::ErrorKind::OutOfMemory`] instead of aborting.
#[inline]
pub fn append(row: &mut Vec<u8>, part: &[u8]) -> io::Result<()> {
    if row.capacity() - row.len() < part.len() {
        reserve(row, part.len() + row.len().min(STEP_MAX))?;
    }
    row.extend_from_slice(part);
    Ok(())
}

/// Makes room for exactly `len` more bytes of a row.
pub fn reserve(row: &mut Vec<u8>, len: usize) -> io::Result<()> {
    row.try_reserve_exact(len).map_err(|_| {
        let mib = row.len().max(len) >> 20;
        let what = format!("not enough memory for a row of {mib} MiB or more: {HINT}");
        io::Error::new(io::ErrorKind::OutOfMemory, what)
    })
}
