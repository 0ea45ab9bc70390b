//! Waits for programs that have a file open. On Windows, these can keep others from reading, replacing or deleting it.

use std::{
    fs::File,
    io,
    os::windows::fs::OpenOptionsExt,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use windows_sys::Win32::Storage::FileSystem::DELETE;

use crate::OsError;

/// Long enough for a virus scanner or an indexer, but not for a person.
const PATIENCE: Duration = Duration::from_secs(3);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Repeats an operation on some paths while one of them is in use. In the end, fails with [`OsError::IN_USE`].
pub(crate) fn retry<T>(paths: &[&Path], operation: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let began = Instant::now();
    let mut pause = Duration::from_millis(1);
    loop {
        let cause = match operation() {
            Err(cause)
                if matches!(OsError::of(&cause), Some(OsError::IN_USE | OsError::DENIED)) =>
            {
                cause
            }
            result => return result,
        };
        if began.elapsed() >= PATIENCE {
            // A rename onto an open file is denied, like one without the right to it.
            let is_in_use = paths.iter().any(|path| is_open(path));
            return Err(if is_in_use {
                OsError::IN_USE.into()
            } else {
                cause
            });
        }
        thread::sleep(pause);
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

pub(crate) fn wait_until_replaceable(path: &Path) -> io::Result<()> {
    retry(&[path], || {
        match File::options().access_mode(DELETE).open(path) {
            Err(cause) if OsError::IN_USE.is(&cause) => Err(cause),
            _ => Ok(()),
        }
    })
}

fn is_open(path: &Path) -> bool {
    let alone = File::options().read(true).share_mode(0).open(path);
    alone.is_err_and(|cause| OsError::IN_USE.is(&cause))
}
