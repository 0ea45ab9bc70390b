//! Fault injection for tests: makes one write fail in a given way.
//!
//! Except with [`FaultKind::NoSpace`] and [`FaultKind::Held`], the process counts as killed afterwards, and the
//! machine as crashed. Bytes that were not synced are then lost completely ([`FaultKind::Lost`]), by half
//! ([`FaultKind::Torn`]), or not at all ([`FaultKind::Landed`]). `Lost` also undoes the creation and replacement of
//! files whose directory was not synced.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::OpenOptions,
    io,
    path::{Path, PathBuf},
    sync::{Condvar, Mutex},
};

use system::OsError;

use crate::completion::Completion;

/// Effect of a fault on the failing write, and on earlier writes that were not synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// The write succeeds, but the process is killed before it receives the result.
    Landed,
    /// The write has no effect.
    Lost,
    /// Half of the data is written.
    Torn,
    /// Half of the data is written, then the disk is full. The process continues, and later writes succeed.
    NoSpace,
    /// The write waits for [`Faults::release`], and then succeeds.
    Held,
}

/// Counts the writes of a store, and makes one of them fail.
#[derive(Debug)]
pub struct Faults {
    nth: u64,
    kind: FaultKind,
    pack_size_max: Option<u64>,
    pending_values_size_max: Option<usize>,
    inner: Mutex<Inner>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Inner {
    writes: u64,
    dead: bool,
    held: bool,
    released: bool,
    /// Durable length of each file that was written since its last sync.
    unsynced: BTreeMap<PathBuf, u64>,
    created: BTreeSet<PathBuf>,
    /// Previous content of each file that was replaced since the last sync of its directory.
    replaced: BTreeMap<PathBuf, Option<Vec<u8>>>,
}

impl Faults {
    /// Makes write `nth` fail, counted from 0.
    #[must_use]
    pub fn new(nth: u64, kind: FaultKind) -> Self {
        Self {
            nth,
            kind,
            pack_size_max: None,
            pending_values_size_max: None,
            inner: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Counts writes without making any of them fail.
    #[must_use]
    pub fn none() -> Self {
        Self::new(u64::MAX, FaultKind::Lost)
    }

    /// Makes packs smaller, so that tests can create many of them.
    #[must_use]
    pub fn with_pack_size(mut self, bytes: u64) -> Self {
        self.pack_size_max = Some(bytes);
        self
    }

    /// Lowers the limit for keys and values that wait for a commit, so that tests can reach it.
    #[must_use]
    pub fn with_pending_values_size(mut self, bytes: usize) -> Self {
        self.pending_values_size_max = Some(bytes);
        self
    }

    /// Returns the number of writes so far, including the failed one.
    #[must_use]
    pub fn writes(&self) -> u64 {
        self.inner().writes
    }

    /// Returns true if the process counts as killed.
    #[must_use]
    pub fn is_dead(&self) -> bool {
        self.inner().dead
    }

    /// Waits until the write with [`FaultKind::Held`] is reached.
    pub fn wait_held(&self) {
        let reached = self.changed.wait_while(self.inner(), |inner| !inner.held);
        drop(reached.expect("no panic while it is held"));
    }

    /// Lets the held write continue.
    pub fn release(&self) {
        self.inner().released = true;
        self.changed.notify_all();
    }

    fn hold(&self) {
        let mut inner = self.inner();
        inner.held = true;
        self.changed.notify_all();
        let released = self.changed.wait_while(inner, |inner| !inner.released);
        drop(released.expect("no panic while it is held"));
    }

    pub(crate) fn pack_size_max(&self) -> Option<u64> {
        self.pack_size_max
    }

    pub(crate) fn pending_values_size_max(&self) -> Option<usize> {
        self.pending_values_size_max
    }

    pub(crate) fn execute(
        &self,
        operation: impl FnOnce(Completion) -> io::Result<()>,
    ) -> io::Result<()> {
        let fails = {
            let mut inner = self.inner();
            if inner.dead {
                return Err(dead());
            }
            let fails = inner.writes == self.nth;
            inner.writes += 1;
            inner.dead = fails && !matches!(self.kind, FaultKind::NoSpace | FaultKind::Held);
            fails
        };
        if !fails {
            return operation(Completion::Whole);
        }
        match self.kind {
            FaultKind::Held => {
                self.hold();
                return operation(Completion::Whole);
            }
            FaultKind::Landed => operation(Completion::Whole)?,
            FaultKind::Torn => operation(Completion::Half)?,
            FaultKind::Lost => {}
            FaultKind::NoSpace => {
                operation(Completion::Half)?;
                return Err(OsError::NO_SPACE.into());
            }
        }
        self.crash()?;
        Err(dead())
    }

    pub(crate) fn created(&self, path: &Path) {
        self.inner().created.insert(path.to_owned());
    }

    /// Records that a file is about to be replaced.
    pub(crate) fn replaced(&self, path: &Path) {
        let before = std::fs::read(path).ok();
        let mut inner = self.inner();
        inner.replaced.entry(path.to_owned()).or_insert(before);
    }

    /// Records a write of bytes that are not durable yet.
    pub(crate) fn wrote(&self, path: &Path, offset: u64) {
        let mut inner = self.inner();
        inner.unsynced.entry(path.to_owned()).or_insert(offset);
    }

    pub(crate) fn synced(&self, path: &Path) {
        self.inner().unsynced.remove(path);
    }

    pub(crate) fn dir_synced(&self, path: &Path) {
        let mut inner = self.inner();
        inner.created.retain(|file| file.parent() != Some(path));
        inner.replaced.retain(|file, _| file.parent() != Some(path));
    }

    /// Removes the data that a crash of the machine would lose.
    fn crash(&self) -> io::Result<()> {
        let inner = self.inner();
        if self.kind == FaultKind::Landed {
            return Ok(());
        }
        for (path, durable) in &inner.unsynced {
            let Ok(file) = OpenOptions::new().write(true).open(path) else {
                continue;
            };
            let len = file.metadata()?.len();
            let unsynced = len.saturating_sub(*durable);
            let kept = match self.kind {
                FaultKind::Torn => unsynced / 2,
                _ => 0,
            };
            file.set_len(len - unsynced + kept)?;
        }
        if self.kind == FaultKind::Lost {
            for path in &inner.created {
                std::fs::remove_file(path)?;
            }
            for (path, before) in &inner.replaced {
                match before {
                    Some(before) => std::fs::write(path, before)?,
                    None => std::fs::remove_file(path)?,
                }
            }
        }
        Ok(())
    }

    fn inner(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic while it is held")
    }
}

fn dead() -> io::Error {
    io::Error::other("the process is dead, for this test")
}
