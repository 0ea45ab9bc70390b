//! Handles the block exchange for the task: sessions, and queries to the store.

use std::{collections::HashSet, sync::Arc};

use libp2p::PeerId;
use tokio::{sync::oneshot, task::spawn_blocking, time::Instant};

use super::Task;
use crate::node::{
    Providers,
    exchange::{self, Exchange},
    session::{Inbox, SessionEvent},
};
use protocol::bitswap::{Input, SessionId};

impl Task {
    pub(super) fn exchange(&mut self) -> &mut Exchange {
        &mut self.swarm.behaviour_mut().exchange
    }

    pub(super) fn open_session(
        &mut self,
        from: Providers,
        reply: oneshot::Sender<(SessionId, Arc<Inbox>)>,
    ) {
        let (session, inbox) = self.sessions.open(Vec::new());
        self.exchange().handle(Input::OpenSession { session });
        match from {
            Providers::Named(peers) => {
                for (peer, address) in peers {
                    self.add_peer(session, peer);
                    let connected = self.peers.contains_key(&peer);
                    self.redialer.want(Instant::now(), peer, address, connected);
                }
                self.sessions.notify(session, SessionEvent::Searched);
            }
            Providers::Known(root) => {
                // Include configured peers, which may connect soon.
                let known: HashSet<PeerId> =
                    self.peers.keys().chain(&self.named).copied().collect();
                for peer in known {
                    self.add_peer(session, peer);
                }
                self.find(session, &root);
            }
        }
        if reply.send((session, inbox)).is_err() {
            self.close_session(session);
        }
    }

    /// Adds a peer to a session.
    pub(super) fn add_peer(&mut self, session: SessionId, peer: PeerId) {
        if !self.sessions.add(session, peer) {
            return;
        }
        self.exchange().handle(Input::AddPeer { session, peer });
        self.sessions.notify(session, SessionEvent::Found(peer));
        if self.peers.get(&peer).is_some_and(|peer| peer.can_exchange) {
            self.sessions.notify(session, SessionEvent::Connected(peer));
        }
        self.open_extra_connections(peer);
    }

    pub(super) fn close_session(&mut self, session: SessionId) {
        self.exchange().handle(Input::CloseSession { session });
        for peer in self.sessions.close(session) {
            if !self.named.contains(&peer) {
                self.redialer.forget(&peer);
            }
        }
    }

    /// Handles an event of the block exchange.
    pub(super) fn on_exchange(&mut self, event: exchange::Event) {
        use exchange::Event;
        match event {
            Event::Lookup { ticket, peer, cids } => {
                let shared_blocks = self.shared_blocks.clone();
                self.work.push(spawn_blocking(move || Input::Found {
                    ticket,
                    answers: shared_blocks.answers(&peer, &cids),
                }));
            }
            Event::Load { ticket, peer, cids } => {
                let shared_blocks = self.shared_blocks.clone();
                self.work.push(spawn_blocking(move || Input::Loaded {
                    ticket,
                    blocks: shared_blocks.load(&peer, &cids),
                }));
            }
            Event::Block {
                session,
                peer,
                block,
            } => {
                if self
                    .sessions
                    .notify(session, SessionEvent::Block { peer, block })
                {
                    let paused = true;
                    self.exchange().handle(Input::SetPaused { session, paused });
                }
            }
            Event::Refused {
                session,
                cid,
                reason,
            } => drop(
                self.sessions
                    .notify(session, SessionEvent::Refused { cid, reason }),
            ),
            Event::Ready { peer } => {
                if let Some(known) = self.peers.get_mut(&peer) {
                    known.can_exchange = true;
                }
                self.sessions
                    .notify_sessions_of(&peer, || SessionEvent::Connected(peer));
            }
            Event::Missing { session, cids } => {
                self.sessions.notify(session, SessionEvent::Missing(cids));
            }
            Event::Misbehaved { peer, reason } => {
                if self.swarm.behaviour_mut().admission.ban(peer) {
                    tracing::warn!(%peer, %reason, "banned a peer");
                }
                self.sessions
                    .notify_sessions_of(&peer, || SessionEvent::Misbehaved { peer, reason });
            }
        }
    }
}
