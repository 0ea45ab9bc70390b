//! Tells whether the database, the settings in a home, or the time has changed, without reading them.
//!
//! The kernel queues an event of inotify before the change returns, so whoever has made a change sees it in the next request.
//! Inotify misses a file behind a link, and other machines on a network file system. These count from the next second on.

use std::{fs, mem::MaybeUninit, os::fd::OwnedFd, path::Path};

use rustix::{
    fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags},
    io::Errno,
};

use crate::{Time, database::Database, error::Result, tenants::Tenants};

/// Directories of a home with files that lists show: the home itself, the account of deliveries, and the last runs.
const DIRECTORIES: [&str; 3] = ["", "delivery", "plans"];
const BUFFER_SIZE: usize = 4096;

#[derive(Default)]
pub(super) struct Changes {
    state: u64,
    /// Version of the database, and the second, at the last look.
    last: (u64, Time),
    watch: Option<Watch>,
}

struct Watch {
    inotify: OwnedFd,
    /// Number of the watch of the directory of tenants.
    of_tenants: Option<i32>,
    /// False if the system refused to watch a directory.
    is_complete: bool,
}

impl Changes {
    /// Returns a number that grows after each change. It grows with each call if the homes cannot be watched.
    pub(super) fn state(&mut self, database: &Database, tenants: &Tenants) -> Result<u64> {
        // Other servers can change a shared state at any time.
        let Some(version) = database.version()? else {
            self.state += 1;
            return Ok(self.state);
        };
        let now = (version, Time::now());
        let are_homes_unchanged = match &mut self.watch {
            Some(watch) => !watch.take_events(tenants) && watch.is_complete,
            None => {
                self.watch = Watch::new(tenants);
                false
            }
        };
        if now != self.last || !are_homes_unchanged {
            (self.state, self.last) = (self.state + 1, now);
        }
        Ok(self.state)
    }
}

impl Watch {
    fn new(tenants: &Tenants) -> Option<Self> {
        let mut watch = Self {
            inotify: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok()?,
            of_tenants: None,
            is_complete: false,
        };
        watch.add_all(tenants);
        Some(watch)
    }

    /// Returns true if there were events. Watches the directories that are new.
    fn take_events(&mut self, tenants: &Tenants) -> bool {
        let mut buffer = [MaybeUninit::uninit(); BUFFER_SIZE];
        let mut events = inotify::Reader::new(&self.inotify, &mut buffer);
        let (mut has_events, mut has_directories) = (false, false);
        let end = loop {
            let event = match events.next() {
                Ok(event) => event,
                Err(end) => break end,
            };
            has_events = true;
            has_directories |= Some(event.wd()) == self.of_tenants
                || (event.events()).intersects(ReadFlags::ISDIR | ReadFlags::QUEUE_OVERFLOW);
        };
        if has_directories {
            self.add_all(tenants);
        }
        has_events || end != Errno::AGAIN
    }

    /// Watches each parent before its children, so that no new directory goes unnoticed.
    fn add_all(&mut self, tenants: &Tenants) {
        self.is_complete = true;
        let mut homes = vec![tenants.own_home.clone()];
        if let Some(directory) = &tenants.directory {
            self.of_tenants = self.add(directory);
            match fs::read_dir(directory) {
                Ok(entries) => homes.extend(entries.flatten().map(|entry| entry.path())),
                Err(_) => self.is_complete = false,
            }
        }
        for home in homes {
            for name in DIRECTORIES {
                self.add(&home.join(name));
            }
        }
    }

    fn add(&mut self, directory: &Path) -> Option<i32> {
        let changes = WatchFlags::MODIFY
            | WatchFlags::ATTRIB
            | WatchFlags::CREATE
            | WatchFlags::DELETE
            | WatchFlags::MOVE;
        let added = inotify::add_watch(&self.inotify, directory, changes);
        self.is_complete &= matches!(added, Ok(_) | Err(Errno::NOENT | Errno::NOTDIR));
        added.ok()
    }
}
