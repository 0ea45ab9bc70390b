//! Memory for messages that are being read.
//!
//! A message never waits for memory that another peer uses. The peers share some memory, which is only taken
//! if it is free at once, and each peer has its own reserve. A peer that announces messages without sending
//! them therefore only blocks itself.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use crate::{
    buffers::Buffers,
    node::limits::{
        EXPECTED_BYTES_MAX, EXPECTED_BYTES_PER_PEER_MAX, EXPECTED_BYTES_RESERVED,
        SMALL_MESSAGE_BYTES_RESERVED, UNEXPECTED_BYTES_MAX, UNEXPECTED_BYTES_PER_PEER_MAX,
    },
};

/// Memory that all peers share.
#[derive(Clone, Debug)]
pub(super) struct Memory {
    /// For peers that this node has asked for blocks.
    expected: Arc<Semaphore>,
    /// For all other peers, which have little to send.
    unexpected: Arc<Semaphore>,
    buffers: Buffers,
}

impl Default for Memory {
    fn default() -> Self {
        Self {
            expected: Arc::new(Semaphore::new(EXPECTED_BYTES_MAX)),
            unexpected: Arc::new(Semaphore::new(UNEXPECTED_BYTES_MAX)),
            buffers: Buffers::default(),
        }
    }
}

/// Memory for the messages of one peer, over all its connections. Permits are bytes.
#[derive(Debug)]
pub(super) struct PeerMemory {
    shared: Memory,
    /// The part of the shared memory that the peer may take.
    share: Arc<Semaphore>,
    /// Reserve for small messages, so that they do not wait for large ones.
    small: Arc<Semaphore>,
    /// Reserve for messages with blocks, once the peer has been asked for some.
    large: Arc<Semaphore>,
    expected: AtomicBool,
}

/// Memory for one message. Dropping it frees the memory.
#[derive(Debug)]
pub(super) struct Reserved {
    _own: OwnedSemaphorePermit,
    _shared: Option<OwnedSemaphorePermit>,
}

impl PeerMemory {
    pub(super) fn new(shared: Memory) -> Self {
        let bytes = |count| Arc::new(Semaphore::new(count));
        Self {
            shared,
            share: bytes(UNEXPECTED_BYTES_PER_PEER_MAX),
            small: bytes(SMALL_MESSAGE_BYTES_RESERVED),
            large: bytes(EXPECTED_BYTES_RESERVED),
            expected: AtomicBool::new(false),
        }
    }

    /// Increases the memory for the peer, because this node asks it for blocks.
    pub(super) fn expect_blocks(&self) {
        if !self.expected.swap(true, Ordering::Relaxed) {
            let more = EXPECTED_BYTES_PER_PEER_MAX - UNEXPECTED_BYTES_PER_PEER_MAX;
            self.share.add_permits(more);
        }
    }

    /// Returns the buffer pool for reading messages.
    pub(super) fn buffers(&self) -> &Buffers {
        &self.shared.buffers
    }

    /// Reserves memory for a whole message. Waits at most for other messages of this peer, and not longer than `wait`.
    /// Returns `None` if there is no memory for it.
    pub(super) async fn reserve(&self, size: usize, wait: Duration) -> Option<Reserved> {
        let bytes = u32::try_from(size).ok()?;
        if let Some(reserved) = self.reserve_shared(bytes) {
            return Some(reserved);
        }
        let reserve = if size <= SMALL_MESSAGE_BYTES_RESERVED {
            &self.small
        } else if size <= EXPECTED_BYTES_RESERVED && self.expected.load(Ordering::Relaxed) {
            &self.large
        } else {
            return None;
        };
        let own = timeout(wait, reserve.clone().acquire_many_owned(bytes)).await;
        Some(Reserved {
            _own: own.ok()?.expect("the semaphore is never closed"),
            _shared: None,
        })
    }

    /// Reserves shared memory if it is free now.
    fn reserve_shared(&self, bytes: u32) -> Option<Reserved> {
        let shared = match self.expected.load(Ordering::Relaxed) {
            true => &self.shared.expected,
            false => &self.shared.unexpected,
        };
        Some(Reserved {
            _own: self.share.clone().try_acquire_many_owned(bytes).ok()?,
            _shared: Some(shared.clone().try_acquire_many_owned(bytes).ok()?),
        })
    }
}

#[cfg(test)]
impl PeerMemory {
    pub(super) fn is_unused(&self) -> bool {
        let shared = &self.shared;
        shared.unexpected.available_permits() == UNEXPECTED_BYTES_MAX
            && shared.expected.available_permits() == EXPECTED_BYTES_MAX
            && self.small.available_permits() == SMALL_MESSAGE_BYTES_RESERVED
            && self.large.available_permits() == EXPECTED_BYTES_RESERVED
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::bitswap::limits::{BLOCK_SIZE_MAX, MESSAGE_SIZE_MAX};

    /// Reserves memory for messages of one size until none is left, without waiting.
    async fn fill(peer: &PeerMemory, size: usize) -> Vec<Reserved> {
        let mut taken = Vec::new();
        while let Some(reserved) = peer.reserve(size, Duration::ZERO).await {
            taken.push(reserved);
        }
        taken
    }

    #[tokio::test]
    async fn greedy_peer_leaves_memory_to_others() {
        let memory = Memory::default();
        let [greedy, honest] = [(); 2].map(|()| PeerMemory::new(memory.clone()));
        for expected in [false, true] {
            if expected {
                greedy.expect_blocks();
            }
            let held = fill(&greedy, MESSAGE_SIZE_MAX).await;
            assert!(!held.is_empty(), "one message fits");
            let other = honest.reserve(MESSAGE_SIZE_MAX, Duration::ZERO).await;
            assert!(other.is_some(), "asked: {expected}");
        }
    }

    #[tokio::test]
    async fn greedy_peers_leave_memory_for_a_requested_message() {
        let memory = Memory::default();
        let greedy: Vec<PeerMemory> = (0..100).map(|_| PeerMemory::new(memory.clone())).collect();
        let mut held = Vec::new();
        for (number, peer) in greedy.iter().enumerate() {
            if number % 2 == 0 {
                peer.expect_blocks();
            }
            for size in [
                MESSAGE_SIZE_MAX,
                BLOCK_SIZE_MAX,
                SMALL_MESSAGE_BYTES_RESERVED,
                1000,
            ] {
                held.extend(fill(peer, size).await);
            }
        }
        let honest = PeerMemory::new(memory);
        assert!(honest.reserve_shared(1000).is_none(), "nothing is free");
        let small = honest.reserve(1000, Duration::ZERO).await;
        assert!(small.is_some(), "small messages have a reserve");
        honest.expect_blocks();
        let block = honest.reserve(BLOCK_SIZE_MAX + 1000, Duration::ZERO).await;
        assert!(block.is_some(), "and so has the largest block");
        let second = honest.reserve(BLOCK_SIZE_MAX, Duration::ZERO).await;
        assert!(second.is_none(), "which one message has now");
        let small = honest.reserve(1000, Duration::ZERO).await;
        assert!(small.is_some(), "small messages do not wait for it");
        drop(block);
        let next = honest.reserve(BLOCK_SIZE_MAX, Duration::ZERO).await;
        assert!(next.is_some(), "and then the next one");
    }
}
