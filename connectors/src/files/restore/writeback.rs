//! Flushes restored data to disk in the background.

use std::{cell::Cell, fs::File, io, path::Path, thread};

use crossbeam_channel::{Sender, bounded};
use rustix::fs::syncfs;

/// Number of written bytes after which the data is flushed. At its end, a restore waits for the rest with idle processors.
const FLUSH_SIZE: u64 = 16 << 20;

/// Thread that flushes the file system of a directory.
#[derive(Debug)]
pub(super) struct WriteBack {
    root: File,
    requests: Sender<()>,
    thread: thread::JoinHandle<io::Result<()>>,
    unsynced: Cell<u64>,
}

impl WriteBack {
    /// Starts the thread for the file system of `directory`.
    pub(super) fn on(directory: &Path) -> io::Result<Self> {
        // An open file only reports write errors that occur after it was opened.
        let root = File::open(directory)?;
        let thread_root = root.try_clone()?;
        let (requests, received) = bounded::<()>(1);
        let thread = thread::Builder::new().spawn(move || {
            for () in received {
                syncfs(&thread_root)?;
            }
            Ok(())
        })?;
        Ok(Self {
            root,
            requests,
            thread,
            unsynced: Cell::new(0),
        })
    }

    /// Counts written bytes.
    pub(super) fn add_written(&self, bytes: usize) {
        let unsynced = self.unsynced.get() + bytes as u64;
        let is_requested = unsynced >= FLUSH_SIZE && self.requests.try_send(()).is_ok();
        self.unsynced.set(if is_requested { 0 } else { unsynced });
    }

    /// Stops the thread, and flushes the remaining data.
    pub(super) fn finish(self) -> io::Result<()> {
        drop(self.requests);
        let result = self.thread.join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        // Faster than flushing each file.
        Ok(syncfs(&self.root)?)
    }
}
