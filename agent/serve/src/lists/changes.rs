//! Tells whether the database, the settings in a home, or the time has changed, without reading them.
//!
//! The kernel queues an event of inotify before the change returns, so whoever has made a change sees it in the next request.
//! Inotify misses a file behind a link, and other machines on a network file system. These count from the next second on.

use std::{fs, path::Path};

use system::{
    OsError,
    watch::{Event, Scope, Watcher},
};

use crate::{Time, database::Database, error::Result, tenants::Tenants};

/// Directories of a home with files that lists show: the home itself, the account of deliveries, and the last runs.
const DIRECTORIES: [&str; 3] = ["", "delivery", "plans"];

#[derive(Default)]
pub(super) struct Changes {
    state: u64,
    /// Version of the database, and the second, at the last look.
    last: (u64, Time),
    watch: Option<Watch>,
}

struct Watch {
    watcher: Watcher,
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
            watcher: Watcher::new().ok()?,
            of_tenants: None,
            is_complete: false,
        };
        watch.add_all(tenants);
        Some(watch)
    }

    /// Returns true if there were events. Watches the directories that are new.
    fn take_events(&mut self, tenants: &Tenants) -> bool {
        let (mut has_events, mut has_directories) = (false, false);
        self.watcher.drain(|event| {
            has_events = true;
            has_directories |= match event {
                Event::Change {
                    watch,
                    is_directory,
                    ..
                } => is_directory || Some(watch) == self.of_tenants,
                Event::Gap => true,
            };
        });
        if has_directories {
            self.add_all(tenants);
        }
        has_events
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
        let added = self.watcher.add(directory, Scope::ContentsAndAttributes);
        self.is_complete &= matches!(
            added,
            Ok(_) | Err(OsError::NOT_FOUND | OsError::NOT_DIRECTORY)
        );
        added.ok()
    }
}
