//! Commits the store while an export continues.

use std::thread::{Scope, ScopedJoinHandle};

use crossbeam_channel::{Sender, TrySendError, bounded};
use store::{Store, StoreError};

use super::{ExportError, join};

pub(super) struct Committer<'scope> {
    requests: Sender<()>,
    thread: ScopedJoinHandle<'scope, Result<(), StoreError>>,
}

impl<'scope> Committer<'scope> {
    pub(super) fn spawn<'a: 'scope>(store: &'a Store, scope: &'scope Scope<'scope, '_>) -> Self {
        let (requests, received) = bounded::<()>(1);
        let thread = scope.spawn(move || {
            for () in received {
                store.commit()?;
            }
            Ok(())
        });
        Self { requests, thread }
    }

    /// Requests a commit. Returns false if an earlier request has not been started yet.
    ///
    /// The export continues during the commit. The store blocks it if too much is staged. If a commit failed,
    /// `join` returns the error.
    pub(super) fn request(&self) -> Result<bool, ExportError> {
        match self.requests.try_send(()) {
            Ok(()) => Ok(true),
            Err(TrySendError::Full(())) => Ok(false),
            Err(TrySendError::Disconnected(())) => Err(ExportError::Interrupted),
        }
    }

    pub(super) fn join(self) -> Result<(), ExportError> {
        drop(self.requests);
        Ok(join(self.thread)?)
    }
}
