//! Flushes restored data to disk in the background.

use std::{cell::Cell, io, path::Path, sync::Arc, thread};

use crossbeam_channel::{Sender, bounded};
use system::disks;

/// Number of written bytes after which the data is flushed. At its end, a restore waits for the rest with idle processors.
const FLUSH_SIZE: u64 = 16 << 20;

/// Thread that flushes the file system of a directory.
#[derive(Debug)]
pub(super) struct WriteBack {
    tree: Arc<disks::Tree>,
    requests: Sender<()>,
    thread: thread::JoinHandle<io::Result<()>>,
    unsynced: Cell<u64>,
}

impl WriteBack {
    /// Starts the thread for the file system of `directory`.
    pub(super) fn on(directory: &Path) -> io::Result<Self> {
        let tree = Arc::new(disks::Tree::open(directory)?);
        let shared = tree.clone();
        let (requests, received) = bounded::<()>(1);
        let thread = thread::Builder::new().spawn(move || {
            for () in received {
                shared.flush_early()?;
            }
            Ok(())
        })?;
        Ok(Self {
            tree,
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
        self.tree.flush()
    }
}
