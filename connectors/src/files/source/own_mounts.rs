//! Recognises the file systems of `souverain mount`.

use std::{os::unix::ffi::OsStrExt, path::Path};

use rustix::fs::{major, minor};

/// Source and subtype of these file systems in the table of mounts.
pub const NAME: &str = "souverain";
/// Columns of `/proc/self/mountinfo`.
const DEVICE: usize = 2;
const MOUNT_POINT: usize = 4;

/// Returns true if the topmost mount at a canonical path shows snapshots, or did so until its command was killed.
#[must_use]
pub fn is_at(path: &Path) -> bool {
    let escape = |&byte: &u8| match byte {
        b' ' | b'\t' | b'\n' | b'\\' => format!("\\{byte:03o}").into_bytes(),
        _ => vec![byte],
    };
    let path = path.as_os_str().as_bytes();
    is_own(MOUNT_POINT, &Vec::from_iter(path.iter().flat_map(escape)))
}

pub(super) fn is_device(device: u64) -> bool {
    let numbers = format!("{}:{}", major(device), minor(device));
    is_own(DEVICE, numbers.as_bytes())
}

/// Examines the last mount that has a value in a column.
fn is_own(column: usize, value: &[u8]) -> bool {
    let table = std::fs::read("/proc/self/mountinfo").unwrap_or_default();
    let lines = table.rsplit(|&byte| byte == b'\n');
    let mut rows = lines.map(|line| Vec::from_iter(line.split(|&byte| byte == b' ')));
    match rows.find(|row| row.get(column) == Some(&value)).as_deref() {
        Some([.., kind, source, _]) => kind.starts_with(b"fuse") && *source == NAME.as_bytes(),
        _ => false,
    }
}
