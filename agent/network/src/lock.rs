//! Makes a process the only agent of a home.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use store::{
    StoreError,
    backing::{self, Access, Lease, Wait},
    file_lock::try_lock,
};
use system::files::FileExt;
use tokio::runtime::{Builder, Runtime};

use crate::{control::Client, node::NodeError};

/// Maximum number of threads for blocking work.
const BLOCKING_THREADS_MAX: usize = 16;
/// Maximum number of bytes to read from the lock file.
const LOCK_FILE_SIZE_MAX: u64 = 32;
/// Time limit for other commands that are the agent of the home.
pub const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval for retrying to become the agent of the home while another command is.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Error when a process becomes the agent of a home.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Another agent, `pull` or `migrate` runs the node of the home.
    #[error("another command already runs the node of this home (process {pid})")]
    Running {
        /// Process id, or 0 if it is unknown.
        pid: u32,
    },
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("cannot use {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot start the threads of the agent")]
    Threads(#[source] io::Error),
}

/// Starts the thread pool of a node.
pub fn threads() -> Result<Runtime, StartError> {
    Builder::new_multi_thread()
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .thread_name("agent")
        .enable_all()
        .build()
        .map_err(StartError::Threads)
}

/// Lock that makes this process the only agent of a home.
#[derive(Debug)]
pub struct Lock {
    _lease: Lease,
    file: File,
    /// True if the previous agent did not exit cleanly.
    pub after_kill: bool,
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Mark a clean exit. Otherwise the next agent tolerates some unsolicited blocks of its peers.
        let _ = self.file.set_len(0);
    }
}

/// Acquires the agent lock of a home. Fails if another process has it.
pub fn lock(home: &Path) -> Result<Lock, StartError> {
    let path = home.join("agent.lock");
    let failed = |cause| StartError::Io {
        path: path.clone(),
        cause,
    };
    let (file, is_locked) = try_lock(&path).map_err(failed)?;
    if !is_locked {
        let mut text = String::new();
        // The file is empty while the other agent starts or stops.
        let _ = file.take(LOCK_FILE_SIZE_MAX).read_to_string(&mut text);
        let pid = text.trim_end().parse().unwrap_or(0);
        return Err(StartError::Running { pid });
    }
    let lease = backing::lease(&path, Access::Exclusive, Wait::Never)
        .map_err(failed)?
        .ok_or(StartError::Running { pid: 0 })?;
    let after_kill = file.metadata().map_err(failed)?.len() > 0;
    file.set_len(0)
        .and_then(|()| file.write_all_at(format!("{}\n", std::process::id()).as_bytes(), 0))
        .map_err(failed)?;
    Ok(Lock {
        _lease: lease,
        file,
        after_kill,
    })
}

/// Makes this process the agent of the home. Waits while another command is, but not for an agent that keeps running.
///
/// # Errors
/// As [`lock`].
pub fn lock_until(home: &Path, deadline: Instant) -> Result<Lock, StartError> {
    loop {
        match lock(home) {
            Err(StartError::Running { .. })
                if Instant::now() < deadline && Client::connect(home).is_none() =>
            {
                thread::sleep(POLL_INTERVAL);
            }
            locked => return locked,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_to_lock_a_symbolic_link() {
        let home = tempfile::tempdir().expect("a directory");
        let other = home.path().join("other");
        std::fs::write(&other, "mine").expect("writes");
        std::os::unix::fs::symlink(&other, home.path().join("agent.lock")).expect("links");
        let refused = lock(home.path()).expect_err("it is refused");
        assert!(matches!(refused, StartError::Io { .. }), "{refused}");
        assert_eq!(std::fs::read(&other).expect("reads"), b"mine");
    }

    #[test]
    fn lock_detects_that_the_previous_holder_was_killed() {
        let home = tempfile::tempdir().expect("a directory");
        let first = lock(home.path()).expect("locks");
        assert!(!first.after_kill);
        let held = lock(home.path()).expect_err("it is held");
        assert!(matches!(held, StartError::Running { pid } if pid == std::process::id()));
        drop(first);
        assert!(!lock(home.path()).expect("locks").after_kill, "it ended");
        // Simulates an agent that was killed.
        std::fs::write(home.path().join("agent.lock"), "4711\n").expect("writes");
        assert!(lock(home.path()).expect("locks").after_kill);
    }
}
