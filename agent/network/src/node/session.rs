//! Sessions: a thread fetches blocks from a set of peers.

use std::{
    collections::{HashMap, VecDeque},
    sync::{Arc, Condvar, Mutex},
    time::Duration,
};

use cid::Cid;
use libp2p::PeerId;
use protocol::block::Block;
use tokio::sync::{mpsc, oneshot};

use super::{
    Command, Handle, Providers, Stopped,
    limits::{SESSION_BYTES_PAUSE, SESSION_BYTES_RESUME},
};
use crate::fetch::Fetched;
use protocol::bitswap::{Misbehaviour, SessionId, WantError, Wanted};

/// Event of a session.
#[derive(Debug)]
pub enum SessionEvent {
    /// A wanted block was received and verified.
    Block {
        peer: Option<PeerId>,
        block: Block,
    },
    /// A block cannot be requested.
    Refused {
        cid: Cid,
        reason: WantError,
    },
    /// All connected peers answered that they lack these blocks.
    Missing(Vec<Cid>),
    /// A possible provider of the snapshot was found.
    Found(PeerId),
    /// The search for providers has ended.
    Searched,
    /// A peer connected, and can be asked for blocks.
    Connected(PeerId),
    /// A peer disconnected.
    Disconnected(PeerId),
    /// An attempt to connect to a peer failed.
    Unreachable {
        peer: PeerId,
        why: String,
    },
    /// A peer violated the protocol and was banned.
    Misbehaved {
        peer: PeerId,
        reason: Misbehaviour,
    },
    /// A gateway answered a request.
    Fetched(Fetched),
    Stopped,
}

/// Queue of session events. The request limits of the engine bound its size.
#[derive(Debug, Default)]
pub struct Inbox {
    waiting: Mutex<Waiting>,
    arrived: Condvar,
}

#[derive(Debug, Default)]
struct Waiting {
    events: VecDeque<SessionEvent>,
    bytes: usize,
    paused: bool,
}

impl Inbox {
    /// Adds an event. Returns true if the session should stop requesting blocks, because its queue is full.
    pub fn put(&self, event: SessionEvent) -> bool {
        let mut waiting = self.waiting.lock().expect("no panic while it is held");
        waiting.bytes += size(&event);
        waiting.events.push_back(event);
        let pause = !waiting.paused && waiting.bytes > SESSION_BYTES_PAUSE;
        waiting.paused |= pause;
        self.arrived.notify_one();
        pause
    }

    /// Waits for the next event. Also returns true if the session can resume its requests.
    pub fn take(&self, wait: Duration) -> (Option<SessionEvent>, bool) {
        let waiting = self.waiting.lock().expect("no panic while it is held");
        let (mut waiting, _) = self
            .arrived
            .wait_timeout_while(waiting, wait, |waiting| waiting.events.is_empty())
            .expect("no panic while it is held");
        let event = waiting.events.pop_front();
        waiting.bytes -= event.as_ref().map_or(0, size);
        let may_resume = waiting.paused && waiting.bytes < SESSION_BYTES_RESUME;
        waiting.paused &= !may_resume;
        (event, may_resume)
    }
}

fn size(event: &SessionEvent) -> usize {
    match event {
        SessionEvent::Block { block, .. } => block.bytes().len(),
        // Peers are not held up by data from gateways, which the gateway windows bound.
        _ => 0,
    }
}

/// Sessions from the view of the task that owns the swarm.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    next: u64,
    open: HashMap<SessionId, OpenSession>,
}

#[derive(Debug)]
struct OpenSession {
    inbox: Arc<Inbox>,
    peers: Vec<PeerId>,
}

impl Sessions {
    pub(super) fn open(&mut self, peers: Vec<PeerId>) -> (SessionId, Arc<Inbox>) {
        self.next += 1;
        let id = SessionId(self.next);
        let inbox = Arc::new(Inbox::default());
        let open = OpenSession {
            inbox: inbox.clone(),
            peers,
        };
        self.open.insert(id, open);
        (id, inbox)
    }

    /// Adds a peer to an open session. Returns false if the session is closed or already has the peer.
    pub(super) fn add(&mut self, id: SessionId, peer: PeerId) -> bool {
        match self.open.get_mut(&id) {
            Some(open) if !open.peers.contains(&peer) => {
                open.peers.push(peer);
                true
            }
            _ => false,
        }
    }

    /// Closes a session. Returns its peers that are in no other session.
    pub(super) fn close(&mut self, id: SessionId) -> Vec<PeerId> {
        let Some(closed) = self.open.remove(&id) else {
            return Vec::new();
        };
        let mut peers = closed.peers;
        peers.retain(|peer| !self.has(peer));
        peers
    }

    /// Returns true if any session uses this peer.
    pub(super) fn has(&self, peer: &PeerId) -> bool {
        self.open
            .values()
            .any(|session| session.peers.contains(peer))
    }

    /// Sends an event to a session. Returns true if the session should stop requesting blocks.
    pub(super) fn notify(&self, id: SessionId, event: SessionEvent) -> bool {
        self.open.get(&id).is_some_and(|open| open.inbox.put(event))
    }

    /// Sends an event to all sessions that use a peer.
    pub(super) fn notify_sessions_of(&self, peer: &PeerId, event: impl Fn() -> SessionEvent) {
        for open in self.open.values() {
            if open.peers.contains(peer) {
                open.inbox.put(event());
            }
        }
    }
}

impl Drop for Sessions {
    fn drop(&mut self) {
        for open in self.open.values() {
            open.inbox.put(SessionEvent::Stopped);
        }
    }
}

/// Session from the view of the thread that consumes the blocks. Its methods block: do not call them from
/// async code. Dropping it closes the session.
#[derive(Debug)]
pub struct Session {
    id: SessionId,
    inbox: Arc<Inbox>,
    commands: mpsc::Sender<Command>,
}

impl Handle {
    pub fn open_session(&self, from: Providers) -> Result<Session, Stopped> {
        let (reply, answer) = oneshot::channel();
        self.commands
            .blocking_send(Command::OpenSession { from, reply })
            .map_err(|_| Stopped)?;
        let (id, inbox) = answer.blocking_recv().map_err(|_| Stopped)?;
        Ok(Session {
            id,
            inbox,
            commands: self.commands.clone(),
        })
    }
}

impl Session {
    /// Returns the event queue.
    pub fn inbox(&self) -> Arc<Inbox> {
        self.inbox.clone()
    }

    /// Requests more blocks.
    pub fn want(&self, wants: Vec<Wanted>) -> Result<(), Stopped> {
        let session = self.id;
        self.send(Command::Want { session, wants })
    }

    /// Waits for the next event. Returns `None` after the time `wait`.
    pub fn next(&self, wait: Duration) -> Result<Option<SessionEvent>, Stopped> {
        let (event, may_resume) = self.inbox.take(wait);
        if may_resume {
            self.send(Command::Resume { session: self.id })?;
        }
        match event {
            Some(SessionEvent::Stopped) => Err(Stopped),
            event => Ok(event),
        }
    }

    fn send(&self, command: Command) -> Result<(), Stopped> {
        self.commands.blocking_send(command).map_err(|_| Stopped)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // If the node has stopped, its sessions are already closed.
        let _ = self.send(Command::CloseSession { session: self.id });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(size: usize) -> SessionEvent {
        let bytes = vec![0; size];
        let cid = protocol::block::raw_cid(&protocol::block::sha256(&bytes));
        SessionEvent::Block {
            peer: None,
            block: Block::verify(cid, bytes).expect("its own hash"),
        }
    }

    #[test]
    fn pauses_a_session_while_its_inbox_is_full() {
        let inbox = Inbox::default();
        let size = 1 << 20;
        let held = (0..100).position(|_| inbox.put(block(size)));
        assert_eq!(held, Some(SESSION_BYTES_PAUSE / size));
        assert!(!inbox.put(block(size)), "it is said once");
        let taken = (0..100).position(|_| inbox.take(Duration::ZERO).1);
        let waiting = SESSION_BYTES_PAUSE / size + 2;
        assert_eq!(taken, Some(waiting - SESSION_BYTES_RESUME / size));
    }

    #[test]
    fn closing_a_session_keeps_peers_of_other_sessions() {
        let mut sessions = Sessions::default();
        let (one, two) = (PeerId::random(), PeerId::random());
        let (first, _) = sessions.open(vec![one, two]);
        let (second, inbox) = sessions.open(vec![two]);
        assert_eq!(sessions.close(first), [one]);
        sessions.notify_sessions_of(&one, || SessionEvent::Connected(one));
        sessions.notify_sessions_of(&two, || SessionEvent::Connected(two));
        let (event, _) = inbox.take(Duration::ZERO);
        assert!(matches!(event, Some(SessionEvent::Connected(peer)) if peer == two));
        assert_eq!(sessions.close(second), [two]);
        assert!(sessions.close(second).is_empty());
    }
}
