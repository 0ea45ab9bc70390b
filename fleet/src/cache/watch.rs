//! Learns from the kernel which files of a home have changed, so that a commit need not look at all the others.
//!
//! The kernel queues an event before the write returns. In any doubt, the caller has to list the whole home.

use std::{
    collections::{BTreeSet, HashMap},
    mem::{self, MaybeUninit},
    os::{fd::OwnedFd, unix::fs::MetadataExt},
    path::Path,
    sync::{LazyLock, Mutex},
};

use rustix::{
    fs::inotify::{self, CreateFlags, Event, ReadFlags, WatchFlags},
    io::Errno,
};

use super::names;
use crate::lock;

/// All homes share one queue, because a user may have only a few.
static QUEUE: LazyLock<Option<Queue>> = LazyLock::new(|| {
    Some(Queue {
        events: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok()?,
        directories: Mutex::default(),
    })
});

struct Queue {
    events: OwnedFd,
    /// The directories of which all changes are known, by the numbers of their watches.
    directories: Mutex<HashMap<i32, Directory>>,
}

struct Directory {
    /// Start of the names of its files in the home.
    prefix: String,
    changed: BTreeSet<String>,
}

/// The watches of all directories of one home.
pub(super) struct Watch {
    /// The kernel reports the deletion of the home itself only after its last file is closed.
    inode: Option<u64>,
    numbers: Vec<i32>,
    has_gap: bool,
}

impl Watch {
    pub(super) fn new(home: &Path) -> Self {
        Self {
            inode: inode(home),
            numbers: Vec::new(),
            has_gap: false,
        }
    }

    /// Watches a directory. Call it before reading that directory.
    pub(super) fn add(&mut self, home: &Path, prefix: &str) {
        match QUEUE.as_ref().and_then(|queue| queue.add(home, prefix)) {
            Some(number) => self.numbers.push(number),
            None => self.has_gap = true,
        }
    }

    /// Returns the shared files that may have changed since the last call, or `None` if any may have.
    pub(super) fn take_changed(&self, home: &Path) -> Option<Vec<String>> {
        let queue = QUEUE
            .as_ref()
            .filter(|_| !self.has_gap && self.inode == inode(home))?;
        let mut directories = lock(&queue.directories);
        queue.drain(&mut directories);
        let mut changed = Vec::new();
        for number in &self.numbers {
            changed.extend(mem::take(&mut directories.get_mut(number)?.changed));
        }
        Some(changed)
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let Some(queue) = QUEUE.as_ref() else {
            return;
        };
        let mut directories = lock(&queue.directories);
        for number in &self.numbers {
            directories.remove(number);
            // The watch of a deleted directory has ended already.
            let _ = inotify::remove_watch(&queue.events, *number);
        }
    }
}

impl Queue {
    fn add(&self, home: &Path, prefix: &str) -> Option<i32> {
        let flags = WatchFlags::CREATE
            | WatchFlags::MODIFY
            | WatchFlags::DELETE
            | WatchFlags::MOVE
            | WatchFlags::MOVE_SELF
            | WatchFlags::MASK_CREATE;
        let mut directories = lock(&self.directories);
        let number = inotify::add_watch(&self.events, home.join(prefix), flags).ok()?;
        let directory = Directory {
            prefix: prefix.to_owned(),
            changed: BTreeSet::new(),
        };
        directories.insert(number, directory);
        Some(number)
    }

    fn drain(&self, directories: &mut HashMap<i32, Directory>) {
        let mut buffer = [MaybeUninit::uninit(); 8192];
        let mut reader = inotify::Reader::new(&self.events, &mut buffer);
        loop {
            match reader.next() {
                Ok(event) if !event.events().contains(ReadFlags::QUEUE_OVERFLOW) => {
                    if directories
                        .get_mut(&event.wd())
                        .is_some_and(|one| !one.record(&event))
                    {
                        directories.remove(&event.wd());
                    }
                }
                Err(Errno::WOULDBLOCK) => return,
                _ => return directories.clear(),
            }
        }
    }
}

impl Directory {
    /// Returns false if the event concerns a whole directory.
    fn record(&mut self, event: &Event<'_>) -> bool {
        let Some(last) = event.file_name().and_then(|name| name.to_str().ok()) else {
            return false;
        };
        let name = self.prefix.clone() + last;
        let is_directory = event.events().contains(ReadFlags::ISDIR);
        if names::is_local(&name, is_directory) {
            return true;
        }
        self.changed.insert(name);
        !is_directory
    }
}

fn inode(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|metadata| metadata.ino())
}
