//! Connects a command without an agent to the members of the federation, so that they exchange what they have of the
//! home's log. For that time, the command is the agent of the home, but listens on no address.

use std::{
    collections::HashSet,
    error::Error,
    sync::Arc,
    time::{Duration, Instant},
};

use crossbeam_channel::{Receiver, Sender, bounded};
use network::{
    lock::{lock_until, threads},
    logs,
    node::{self, Budgets, Dht, Listen, NodeOptions},
    shared_blocks::SharedBlocks,
};
use protocol::log::{checkpoint::Origin, replica::limits::PEERS_MAX};
use snapshot::home::Home;
use store::Store;
use tokio::sync::{oneshot, watch};

use crate::follower::{self, FollowerThread, OwnLogState};

/// Time limit for further answers after the first one.
const FURTHER_ANSWERS_TIMEOUT: Duration = Duration::from_millis(500);
/// Time limit for fetching entries that members have and the home lacks.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);

/// Answer to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wanted {
    /// Somebody has no later state of the log.
    Agreement,
    /// Somebody has the present state of the log.
    Receipt,
}

/// Replies of members and witnesses about the log of a home.
#[derive(Debug)]
pub(super) struct Replies {
    wanted: Wanted,
    /// Number of members and witnesses that can answer.
    observer_count: usize,
    /// End of the wait for an answer.
    deadline: Instant,
    /// End of the wait for missing entries.
    fetch_deadline: Instant,
    received: Receiver<OwnLogState>,
}

impl Replies {
    /// Creates the channel for the replies of `observer_count` members and witnesses.
    pub(super) fn new(
        wanted: Wanted,
        observer_count: usize,
        wait: Duration,
    ) -> (Sender<OwnLogState>, Self) {
        let (states, received) = bounded(PEERS_MAX);
        let now = Instant::now();
        let replies = Self {
            wanted,
            observer_count,
            deadline: now + wait,
            fetch_deadline: now + FETCH_TIMEOUT,
            received,
        };
        (states, replies)
    }

    /// Returns true if the wanted answer arrived, and all entries that others have are in the home.
    fn wait(mut self) -> bool {
        let mut answered = false;
        let mut is_behind = false;
        let mut stored = HashSet::new();
        loop {
            match self.received.recv_deadline(self.deadline) {
                Ok(OwnLogState::Stopped) => return false,
                Ok(OwnLogState::Behind) => {
                    is_behind = true;
                    self.deadline = self.fetch_deadline;
                    continue;
                }
                Ok(OwnLogState::Recovered) => {
                    is_behind = false;
                    answered |= self.wanted == Wanted::Agreement;
                }
                Ok(OwnLogState::Confirmed) => answered |= self.wanted == Wanted::Agreement,
                Ok(OwnLogState::Stored(by)) => {
                    answered = true;
                    stored.insert(by);
                }
                Err(_) => return answered && !is_behind,
            }
            if is_behind {
                continue;
            }
            if stored.len() >= self.observer_count {
                return true;
            }
            if answered {
                self.deadline = self.deadline.min(Instant::now() + FURTHER_ANSWERS_TIMEOUT);
            }
        }
    }
}

/// Connects to the members of the federation until they have replied. Entries that members have and the home lacks
/// are fetched; if there is no time for all of them, that is recorded in the home. Blocks the thread.
///
/// # Errors
/// An agent starts at the same time, or the node cannot start.
pub(super) fn exchange(
    home: &Home,
    own: &Origin,
    states: Sender<OwnLogState>,
    replies: Replies,
) -> Result<bool, Box<dyn Error + Send + Sync>> {
    let _lock = lock_until(home.path(), replies.deadline)?;
    let store = Arc::new(Store::open_read(home.path(), "log")?);
    let shared_blocks = Arc::new(SharedBlocks::new(store));
    let runtime = threads()?;
    let (follower_channel, node_channel) = {
        let _entered = runtime.enter();
        logs::channel()
    };
    let commands = follower::commands();
    let options = NodeOptions {
        listen: Listen::Nowhere,
        dht: Dht::Off,
        ..NodeOptions::default()
    };
    let budgets = Budgets::new(&options.rates);
    let start = node::start(
        home.node_key(),
        &options,
        &budgets,
        shared_blocks,
        Some(node_channel),
        false,
    );
    let (node, _, task) = runtime.block_on(start)?;
    let (end, _ended) = oneshot::channel();
    let (size, _grown) = watch::channel(0);
    let follower_thread = {
        let _entered = runtime.enter();
        FollowerThread::start(home, own, follower_channel, commands, states, end, size)?
    };
    let answered = replies.wait();
    runtime.block_on(async {
        node.stop().await;
        if let Err(error) = task.await {
            tracing::warn!(%error, "the node did not stop cleanly");
        }
    });
    drop(follower_thread);
    runtime.shutdown_background();
    Ok(answered)
}
