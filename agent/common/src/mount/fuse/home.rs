//! Opens the store only while the mount is read. An idle mount thus keeps no lock of the home, and no pack that a prune deleted.

use std::{
    collections::HashMap,
    fmt,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use cid::Cid;
use protocol::block::UnverifiedBlock;
use snapshot::{
    blocks::{Blocks, BlocksError},
    seeking::lock,
};
use store::{InUse, Store};

use crate::{
    Error, Session, Silent,
    session::{LogEntry, SessionOptions},
};

/// Time without a read after which the store is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of snapshots that stay marked as in use without an open file.
const HELD_MAX: usize = 4;

pub(super) struct HomeBlocks {
    path: PathBuf,
    /// Open store, and the time of its last use.
    open: Mutex<Option<(Arc<OpenHome>, Instant)>>,
}

pub(super) struct OpenHome {
    pub(super) store: Store,
    held: Mutex<HashMap<Cid, Option<Arc<InUse>>>>,
    /// Makes `home move` wait.
    _session: Mutex<Session>,
}

/// Returns a session for one step of a mount. The session of the whole command would make `home move` wait until its end.
pub(super) fn brief_session(whole: &Session) -> Session {
    let options = SessionOptions {
        home: whole.home().ok(),
        ..SessionOptions::default()
    };
    let mut brief = Session::new(options, Silent);
    brief.log_entry = LogEntry::new(whole.id, None, whole.reporter.clone());
    brief.reporter = whole.reporter.clone();
    brief.progress = whole.progress.clone();
    brief.read_holders.clone_from(&whole.read_holders);
    brief.read_folders.clone_from(&whole.read_folders);
    brief
}

impl HomeBlocks {
    pub(super) fn new(path: PathBuf) -> Self {
        let open = Mutex::default();
        Self { path, open }
    }

    pub(super) fn open(&self) -> Result<Arc<OpenHome>, Error> {
        let mut open = lock(&self.open);
        let home = match open.take() {
            Some((home, _)) => home,
            None => {
                let session = Session::open(&self.path, Silent)?;
                Arc::new(OpenHome {
                    store: session.open_store_to_read("mount")?,
                    held: Mutex::default(),
                    _session: Mutex::new(session),
                })
            }
        };
        *open = Some((home.clone(), Instant::now()));
        Ok(home)
    }

    pub(super) fn close_if_idle(&self) {
        self.close_after(IDLE_TIMEOUT);
    }

    pub(super) fn close(&self) {
        self.close_after(Duration::ZERO);
    }

    fn close_after(&self, idle: Duration) {
        // A thread that has the lock may wait for a move of the home.
        if let Ok(mut open) = self.open.try_lock() {
            open.take_if(|(_, used)| used.elapsed() >= idle);
        }
    }
}

impl OpenHome {
    /// Keeps a prune from deleting a snapshot. Files that are opened one after the other share the mark.
    pub(super) fn hold(&self, root: &Cid) -> Option<Arc<InUse>> {
        let mut held = lock(&self.held);
        if held.len() >= HELD_MAX && !held.contains_key(root) {
            held.clear();
        }
        let hold = || self.store.hold(root).map(Arc::new);
        held.entry(*root).or_insert_with(hold).clone()
    }
}

impl Blocks for HomeBlocks {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        let home = self.open().map_err(|error| BlocksError::Io {
            path: self.path.clone(),
            cause: std::io::Error::other(error),
        })?;
        home.store.block(cid)
    }
}

impl fmt::Debug for HomeBlocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("HomeBlocks").field(&self.path).finish()
    }
}
