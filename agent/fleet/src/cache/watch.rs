//! Learns from the kernel which files of a home have changed, so that a commit need not look at all the others.
//!
//! The kernel queues an event before the write returns. In any doubt, the caller has to list the whole home.

use std::{
    collections::{BTreeSet, HashMap},
    mem,
    path::Path,
    sync::{LazyLock, Mutex},
};

use system::{
    Status,
    watch::{Event, Scope, Watcher},
};

use super::names;
use crate::lock;

/// All homes share one queue, because a user may have only a few.
static QUEUE: LazyLock<Option<Queue>> = LazyLock::new(|| {
    Some(Queue {
        events: Watcher::new().ok()?,
        directories: Mutex::default(),
    })
});

struct Queue {
    events: Watcher,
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
            queue.events.remove(*number);
        }
    }
}

impl Queue {
    fn add(&self, home: &Path, prefix: &str) -> Option<i32> {
        let mut directories = lock(&self.directories);
        let number = self.events.add(&home.join(prefix), Scope::Contents).ok()?;
        let directory = Directory {
            prefix: prefix.to_owned(),
            changed: BTreeSet::new(),
        };
        directories.insert(number, directory);
        Some(number)
    }

    fn drain(&self, directories: &mut HashMap<i32, Directory>) {
        self.events.drain(|event| match event {
            Event::Change {
                watch,
                name,
                is_directory,
            } => {
                if directories
                    .get_mut(&watch)
                    .is_some_and(|one| !one.record(name, is_directory))
                {
                    directories.remove(&watch);
                }
            }
            Event::Gap => directories.clear(),
        });
    }
}

impl Directory {
    /// Returns false if the event concerns a whole directory.
    fn record(&mut self, name: Option<&[u8]>, is_directory: bool) -> bool {
        let Some(last) = name.and_then(|name| str::from_utf8(name).ok()) else {
            return false;
        };
        let name = self.prefix.clone() + last;

        if names::is_local(&name, is_directory) {
            return true;
        }
        self.changed.insert(name);
        !is_directory
    }
}

fn inode(path: &Path) -> Option<u64> {
    Status::of(path).ok().map(|found| found.inode)
}
