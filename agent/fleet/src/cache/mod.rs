//! Keeps the homes that are in use as directories, and as many others as fit.
//!
//! ```text
//! directory ─▶ scan ─▶ upload ─▶ PostgreSQL ─▶ listing ─▶ download ─▶ apply ─▶ directory of another server
//! ```

mod apply;
mod content;
mod download;
mod home;
mod inventory;
mod listing;
pub(crate) mod names;
mod scan;
mod slot;
mod upload;
mod watch;

use std::{
    collections::{BTreeMap, HashMap},
    io,
    sync::{Arc, Mutex},
};

pub use content::Header;
use slot::{Origin, Slot};
pub(crate) use slot::{REMOVED, replace};
use store::backing::{SERVER, is_unavailable};

use crate::{keys::Key, lock, session::Session};

/// Bounds the memory for the hashes of files.
const IDLE_HOMES_MAX: usize = 2048;

pub(crate) struct Cache {
    origin: Arc<Origin>,
    size_max: u64,
    /// Its lock comes after that of an entry.
    entries: Mutex<Entries>,
}

#[derive(Default)]
struct Entries {
    by_path: HashMap<String, Arc<Mutex<Entry>>>,
    /// The path and the size of each cached home without a visitor, by the order of their last visits.
    idle: BTreeMap<u64, (String, u64)>,
    idle_size: u64,
    last_turn: u64,
}

struct Entry {
    slot: Slot,
    visitors: usize,
    /// Key in [`Entries::idle`].
    turn: u64,
}

impl Cache {
    pub(crate) fn new(session: Arc<Session>, key: Arc<Key>, size_max: u64) -> Self {
        let listing = listing::Listing::default();
        Self {
            origin: Arc::new(Origin {
                session,
                key,
                listing,
            }),
            size_max,
            entries: Mutex::default(),
        }
    }

    /// Caches a home until [`Cache::leave`].
    pub(crate) fn enter(&self, home: &str) -> io::Result<()> {
        self.with(home, |entry| {
            if entry.visitors == 0 {
                self.origin.listing.poll(&self.origin.session)?;
                entry.slot.follow(home == SERVER)?;
            }
            entry.slot.follow(true)?;
            entry.visitors += 1;
            lock(&self.entries).take_idle(entry.turn);
            Ok(())
        })
    }

    pub(crate) fn leave(&self, home: &str) {
        self.with(home, |entry| {
            entry.visitors -= 1;
            if entry.visitors > 0 {
                return;
            }
            // Whoever needed a write to last has committed it, so these may be lost, as in a crash.
            let has_failed = entry.slot.id().is_some() && entry.slot.commit(None).is_err();
            entry.slot.unwatch();
            if has_failed || entry.slot.follow(false).is_err() {
                self.evict(entry);
            }
            if let Some(size) = entry.slot.disk_usage() {
                entry.turn = lock(&self.entries).add_idle(home, size);
            }
        });
        while let Some((turn, home)) = self.surplus() {
            self.with(&home, |entry| {
                if entry.visitors == 0 && entry.turn == turn {
                    self.evict(entry);
                }
            });
        }
    }

    /// Shows the commits of others in all visited homes, and their new and deleted homes in the directory of tenants.
    pub(crate) fn refresh(&self) -> io::Result<()> {
        self.origin.listing.poll(&self.origin.session)?;
        for home in self.origin.listing.pending() {
            match self.with(&home, |entry| entry.slot.follow(entry.visitors > 0)) {
                Err(error) if home == SERVER || is_unavailable(&error) => return Err(error),
                // One damaged tenant must not stop the others. Its next visit or commit fails.
                _ => {}
            }
        }
        Ok(())
    }

    pub(crate) fn commit(&self, home: &str) -> io::Result<()> {
        self.visiting(home, |slot| slot.commit(None))
    }

    /// Does nothing if the writer has died, because another process may have its lock by now.
    pub(crate) fn publish(
        &self,
        home: &str,
        name: &str,
        content: &[u8],
        is_alive: &dyn Fn() -> bool,
    ) -> io::Result<()> {
        self.visiting(home, |slot| {
            if !is_alive() {
                return Err(io::ErrorKind::BrokenPipe.into());
            }
            slot.commit(Some((name, content)))
        })
    }

    pub(crate) fn commit_visited(&self) -> io::Result<()> {
        let homes: Vec<String> = lock(&self.entries).by_path.keys().cloned().collect();
        for home in homes {
            self.with(&home, |entry| {
                let is_used = entry.visitors > 0 && entry.slot.id().is_some();
                if is_used {
                    entry.slot.commit(None)
                } else {
                    Ok(())
                }
            })?;
        }
        Ok(())
    }

    pub(crate) fn move_home(&self, from: &str, to: Option<&str>) -> io::Result<()> {
        self.visiting(from, |slot| slot.move_to(to))?;
        self.refresh()
    }

    pub(crate) fn id(&self, home: &str) -> Option<i64> {
        self.origin.listing.find(home).map(|listed| listed.id)
    }

    pub(crate) fn revision(&self, home: &str) -> Option<u64> {
        self.origin
            .listing
            .find(home)
            .map(|listed| listed.revision.unsigned_abs())
    }

    pub(crate) fn revisions(&self, directory: &str) -> BTreeMap<String, u64> {
        self.origin.listing.revisions(directory)
    }

    fn visiting(
        &self,
        home: &str,
        work: impl FnOnce(&mut Slot) -> io::Result<()>,
    ) -> io::Result<()> {
        self.enter(home)?;
        let result = self.with(home, |entry| {
            entry.slot.watch();
            work(&mut entry.slot)
        });
        self.leave(home);
        result
    }

    fn evict(&self, entry: &mut Entry) {
        if let Err(error) = entry.slot.evict().and_then(|()| entry.slot.follow(false)) {
            self.origin
                .session
                .stop(&format!("cannot remove a home from the cache: {error}"));
        }
    }

    /// Takes the home that has been idle the longest, if the cache is too large.
    fn surplus(&self) -> Option<(u64, String)> {
        let mut entries = lock(&self.entries);
        if entries.idle_size < self.size_max && entries.idle.len() <= IDLE_HOMES_MAX {
            return None;
        }
        let turn = *entries.idle.keys().next()?;
        Some((turn, entries.take_idle(turn)?))
    }

    /// Locks the entry of a path. It exists only while it has a home or a user.
    fn with<T>(&self, home: &str, work: impl FnOnce(&mut Entry) -> T) -> T {
        let new = || {
            let slot = Slot::new(self.origin.clone(), home);
            Arc::new(Mutex::new(Entry {
                slot,
                visitors: 0,
                turn: 0,
            }))
        };
        let shared = lock(&self.entries)
            .by_path
            .entry(home.to_owned())
            .or_insert_with(new)
            .clone();
        let mut entry = lock(&shared);
        let result = work(&mut entry);
        if entry.visitors == 0 && entry.slot.id().is_none() {
            let mut entries = lock(&self.entries);
            entries.take_idle(entry.turn);
            if Arc::strong_count(&shared) == 2 {
                entries.by_path.remove(home);
            }
        }
        result
    }
}

impl Entries {
    fn add_idle(&mut self, home: &str, size: u64) -> u64 {
        self.last_turn += 1;
        self.idle_size += size;
        self.idle.insert(self.last_turn, (home.to_owned(), size));
        self.last_turn
    }

    fn take_idle(&mut self, turn: u64) -> Option<String> {
        let (home, size) = self.idle.remove(&turn)?;
        self.idle_size -= size;
        Some(home)
    }
}
