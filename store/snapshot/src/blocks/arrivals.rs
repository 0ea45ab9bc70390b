//! Notifies readers of a snapshot that is still being pulled when blocks arrive.

use std::{
    sync::{
        Condvar, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use cid::Cid;
use protocol::block::UnverifiedBlock;
use store::{Store, StoreError};

/// Poll interval of the store: blocks that a running agent pulls arrive without a notification.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Signals new blocks, and the end of the transfer.
#[derive(Debug, Default)]
pub struct Arrivals {
    ended: Mutex<bool>,
    changed: Condvar,
}

/// Marks the transfer as ended when it is dropped.
#[derive(Debug)]
pub struct EndOnDrop<'a>(&'a Arrivals);

impl Arrivals {
    /// Wakes the readers, because a block was added to the store.
    pub fn notify(&self) {
        self.changed.notify_all();
    }

    /// Returns a guard that marks the transfer as ended when it is dropped.
    pub fn end_on_drop(&self) -> EndOnDrop<'_> {
        EndOnDrop(self)
    }

    /// Waits until a block is in the store and returns it. Returns `None` if it is missing when the transfer ends.
    pub(crate) fn wait(
        &self,
        store: &Store,
        cid: &Cid,
        stop: &AtomicBool,
    ) -> Result<Option<UnverifiedBlock>, StoreError> {
        loop {
            let ended = *self.ended.lock().expect("no panic while it is held");
            let found = store.get(cid)?;
            if found.is_some() || ended || stop.load(Ordering::Relaxed) {
                return Ok(found);
            }
            let ended = self.ended.lock().expect("no panic while it is held");
            if !*ended {
                // A notification between the lookup and this wait is lost; the timeout makes up for it.
                drop(self.changed.wait_timeout(ended, POLL_INTERVAL));
            }
        }
    }
}

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        *self.0.ended.lock().expect("no panic while it is held") = true;
        self.0.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use protocol::block::{Block, raw_cid, sha256};

    use super::*;

    #[test]
    fn a_block_is_waited_for_until_none_arrives_any_more() {
        let home = tempfile::tempdir().expect("a directory");
        let store = Store::open(home.path(), "test").expect("opens");
        let arrivals = Arrivals::default();
        let never = AtomicBool::new(false);
        let cid = |text: &[u8]| raw_cid(&sha256(text));
        std::thread::scope(|scope| {
            let waits = scope.spawn(|| arrivals.wait(&store, &cid(b"one"), &never));
            let absent = scope.spawn(|| arrivals.wait(&store, &cid(b"two"), &never));
            let end = arrivals.end_on_drop();
            let block = Block::verify(cid(b"one"), b"one".to_vec()).expect("its own hash");
            store.put_checked(block).expect("keeps");
            arrivals.notify();
            let found = waits.join().expect("no panic").expect("reads");
            assert_eq!(found.expect("it came").bytes, b"one");
            drop(end);
            assert!(absent.join().expect("no panic").expect("reads").is_none());
        });
        let stopped = AtomicBool::new(true);
        let arrivals = Arrivals::default();
        let found = arrivals.wait(&store, &cid(b"two"), &stopped);
        assert!(found.expect("reads").is_none());
    }
}
