//! Records in the audit log which peers are served, and which snapshots.

use std::{
    collections::HashSet,
    fmt,
    sync::{Mutex, MutexGuard},
};

use cid::Cid;
use libp2p::PeerId;

/// Maximum number of peer and snapshot pairs that are remembered as recorded.
const RECORDED_MAX: usize = 64 << 10;

/// Records that a peer is served a block. Must not wait; returns false if there is no room for the record now.
pub type RecordAccess = Box<dyn Fn(&PeerId, &Cid) -> bool + Send + Sync>;

/// Peers that are served, so that each is recorded once.
pub struct AccessLog {
    record: RecordAccess,
    recorded: Mutex<Recorded>,
}

#[derive(Debug, Default)]
struct Recorded {
    /// Peers with the root of a snapshot, or with `None` for the first block of all.
    peers: HashSet<(PeerId, Option<[u8; 16]>)>,
    is_log_full: bool,
}

impl AccessLog {
    #[must_use]
    pub fn new(record: RecordAccess) -> Self {
        Self {
            record,
            recorded: Mutex::default(),
        }
    }

    /// Records the first block that a peer is served, and each `root` of a snapshot that is new to it. Never waits: returns
    /// false if the log has no room for the event, and then the block must not be served.
    pub fn record(&self, peer: &PeerId, cid: &Cid, root: Option<[u8; 16]>) -> bool {
        let mut recorded = self.recorded();
        let is_known = |recorded: &Recorded, root| recorded.peers.contains(&(*peer, root));
        if is_known(&recorded, None) && (root.is_none() || is_known(&recorded, root)) {
            return true;
        }
        let has_room = (self.record)(peer, cid);
        if !has_room && !recorded.is_log_full {
            tracing::warn!(
                "the log cannot keep up: new peers are not served until their access is recorded"
            );
        }
        recorded.is_log_full = !has_room;
        if has_room {
            if recorded.peers.len() >= RECORDED_MAX {
                // After this, returning peers are recorded again.
                recorded.peers.clear();
            }
            recorded.peers.insert((*peer, None));
            recorded.peers.insert((*peer, root));
        }
        has_room
    }

    fn recorded(&self) -> MutexGuard<'_, Recorded> {
        self.recorded.lock().expect("no panic while it is held")
    }
}

impl fmt::Debug for AccessLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Served")
            .field("recorded", &self.recorded)
            .finish_non_exhaustive()
    }
}
