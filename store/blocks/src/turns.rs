//! Takes turns with the writers of other processes.
//!
//! The process that holds the lock is the only one that writes. Other writers connect to it and wait. It passes the
//! lock to the one that has waited longest: after a commit, or after [`COMMIT_TIMEOUT`] if it does not commit by
//! itself. For this, it pauses its own writing threads, commits the staged blocks, and closes the index. As soon as
//! one of its threads writes again, it waits for the lock in the same way.
//!
//! A transaction is never committed early. While changes of one are staged, this process keeps the lock.

use std::{
    sync::{Arc, MutexGuard, atomic::Ordering},
    thread::{self, JoinHandle},
    time::Duration,
};

use crate::{
    error::{StoreError, io_error},
    staged::{Portion, Turn, WriterState},
    writer::Writer,
};

/// Time for this process to commit by itself while another writer waits.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Time after which a process that has staged nothing passes the lock on. It is long enough to begin with writing.
const IDLE_TIMEOUT: Duration = Duration::from_millis(50);

/// Writer with a thread that passes the lock on if the writer does not commit.
#[derive(Debug)]
pub(crate) struct SharedWriter {
    pub(crate) writer: Arc<Writer>,
    thread: Option<JoinHandle<()>>,
}

impl SharedWriter {
    pub(crate) fn new(writer: Writer) -> Self {
        let writer = Arc::new(writer);
        let in_thread = writer.clone();
        let thread = thread::Builder::new()
            .name("store-turns".to_owned())
            .spawn(move || in_thread.pass_lock_in_time())
            .inspect_err(|e| tracing::warn!(error = %e, "other writers wait for each commit"));
        Self {
            writer,
            thread: thread.ok(),
        }
    }
}

impl Drop for SharedWriter {
    fn drop(&mut self) {
        self.writer.catalog.queue.close();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
        let turn = self.writer.state().turn;
        if turn == Turn::Own {
            self.writer.catalog.pass_lock();
        }
    }
}

/// Keeps other processes from writing to the store until it is dropped.
#[derive(Debug)]
pub struct KeptTurn<'a> {
    writer: &'a Writer,
}

impl Drop for KeptTurn<'_> {
    fn drop(&mut self) {
        self.writer.state().turns_kept -= 1;
    }
}

impl Writer {
    /// Makes a portion of the staged changes durable, and then lets a waiting process write.
    pub(crate) fn commit(&self, portion: Portion) -> Result<(), StoreError> {
        let committing = self.lock_commits();
        self.commit_staged(&committing, portion)?;
        self.pass_lock(&committing);
        Ok(())
    }

    /// Waits until this process can write, and keeps the lock until the returned value is dropped.
    pub(crate) fn keep_turn(&self) -> Result<KeptTurn<'_>, StoreError> {
        self.state_in_turn()?.turns_kept += 1;
        Ok(KeptTurn { writer: self })
    }

    /// Locks the state as soon as this process can write.
    pub(crate) fn state_in_turn(&self) -> Result<MutexGuard<'_, WriterState>, StoreError> {
        let mut state = self.state();
        loop {
            if state.stopped {
                return Err(StoreError::Stopped);
            }
            match state.turn {
                Turn::Own => return Ok(state),
                Turn::Ending => {
                    state = (self.turn_changed.wait(state)).expect("no panic while it is held");
                }
                Turn::Ended => {
                    drop(state);
                    state = self.begin_turn()?;
                }
            }
        }
    }

    /// Waits for the lock, and continues after the last commit of the other writers.
    ///
    /// Returns the locked state, so that the caller can stage something before the lock is passed on again.
    /// Otherwise, two processes could pass it back and forth without any progress.
    fn begin_turn(&self) -> Result<MutexGuard<'_, WriterState>, StoreError> {
        let _committing = self.lock_commits();
        let state = self.state();
        if state.turn != Turn::Ended {
            return Ok(state);
        }
        drop(state);
        let loaded = self.catalog.take_lock_again(self.stop.clone())?;
        let loaded = WriterState::load(&self.packs_dir, &loaded.packs, loaded.blocks)
            .inspect_err(|_| self.catalog.pass_lock())
            .map_err(|e| io_error("open", &self.packs_dir, e))?;
        let mut state = self.state();
        *state = loaded;
        self.generation.fetch_add(1, Ordering::AcqRel);
        Ok(state)
    }

    /// Passes the lock to a waiting writer, unless a transaction is staged. `committing` shows that no commit runs.
    fn pass_lock(&self, committing: &MutexGuard<'_, ()>) {
        if !self.catalog.has_writers() {
            return;
        }
        {
            let mut state = self.state();
            if !state.can_end_turn() {
                return;
            }
            state.turn = Turn::Ending;
        }
        let committed = self.commit_staged(committing, Portion::Blocks);
        let flushed = self.uses.flush();
        let ends = committed.is_ok() && flushed.is_ok();
        if let Err(error) = flushed {
            tracing::warn!(%error, "no other process can write, because it may not know which blocks are in use");
        }
        match committed {
            // The next commit of the caller returns this error.
            Ok(()) | Err(StoreError::Full { .. }) => {}
            Err(error) => tracing::warn!(%error, "cannot commit before another process writes"),
        }
        self.state().turn = match ends {
            true => Turn::Ended,
            false => Turn::Own,
        };
        if ends {
            self.generation.fetch_add(1, Ordering::AcqRel);
            self.catalog.pass_lock();
        }
        self.turn_changed.notify_all();
    }

    /// Passes the lock on whenever a writer waits and this one does not commit. Returns when the store is closed.
    fn pass_lock_in_time(&self) {
        let queue = &self.catalog.queue;
        while self.catalog.wait_for_writer() {
            let is_closed = queue.closes_within(IDLE_TIMEOUT)
                || (!self.state().is_idle() && queue.closes_within(COMMIT_TIMEOUT));
            if is_closed {
                return;
            }
            self.pass_lock(&self.lock_commits());
        }
    }
}
