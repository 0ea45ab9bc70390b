//! Handles the DHT for the task: announces public snapshots, and finds providers.

use std::{collections::HashSet, time::Duration};

use cid::Cid;
use libp2p::{
    kad::{self, GetProvidersOk, QueryResult, RecordKey},
    swarm::dial_opts::DialOpts,
};
use tokio::time::Instant;

use super::Task;
use crate::node::{limits::DHT_PROVIDED_MAX, session::SessionEvent};
use protocol::bitswap::SessionId;

/// Delay before announcing snapshots again after a new DHT peer was found.
const ANNOUNCE_DELAY: Duration = Duration::from_secs(1);
/// Number of known DHT peers above which new ones cause no further announcement.
const KNOWN_PEERS_ENOUGH: usize = 20;

/// Snapshots announced in the DHT, and running queries.
#[derive(Debug, Default)]
pub(super) struct Provided {
    roots: HashSet<Cid>,
    /// Time of the next announcement.
    announce_at: Option<Instant>,
    /// Queries for providers, with the sessions that wait for them.
    finding: Vec<(kad::QueryId, SessionId)>,
}

impl Provided {
    /// Returns the time at which [`Task::announce`] is due.
    pub(super) fn next(&self) -> Option<Instant> {
        self.announce_at
    }
}

impl Task {
    /// Announces these snapshots in the DHT, and withdraws all others.
    pub(super) fn provide(&mut self, roots: Vec<Cid>) {
        let Some(dht) = self.swarm.behaviour_mut().dht.as_mut() else {
            return;
        };
        if roots.len() > DHT_PROVIDED_MAX {
            tracing::warn!(
                limit = DHT_PROVIDED_MAX,
                "too many public snapshots: not all are announced in the DHT"
            );
        }
        let roots: HashSet<Cid> = roots.into_iter().take(DHT_PROVIDED_MAX).collect();
        for root in self.provided.roots.difference(&roots) {
            dht.stop_providing(&key(root));
        }
        self.provided.roots = roots;
        self.announce();
    }

    /// Announces the public snapshots. Repeated when new DHT peers are found, and twice a day by the DHT
    /// itself.
    pub(super) fn announce(&mut self) {
        self.provided.announce_at = None;
        let Some(dht) = self.swarm.behaviour_mut().dht.as_mut() else {
            return;
        };
        for root in &self.provided.roots {
            if let Err(error) = dht.start_providing(key(root)) {
                tracing::warn!(%root, %error, "cannot announce a snapshot in the DHT");
            }
        }
    }

    /// Starts a search for providers of a snapshot.
    pub(super) fn find(&mut self, session: SessionId, root: &Cid) {
        match self.swarm.behaviour_mut().dht.as_mut() {
            Some(dht) => {
                let query = dht.get_providers(key(root));
                self.provided.finding.push((query, session));
            }
            None => drop(self.sessions.notify(session, SessionEvent::Searched)),
        }
    }

    /// Returns the number of announced snapshots.
    pub(super) fn provided(&self) -> usize {
        self.provided.roots.len()
    }

    pub(super) fn on_dht(&mut self, event: kad::Event) {
        match event {
            kad::Event::RoutingUpdated {
                is_new_peer: true, ..
            } if !self.provided.roots.is_empty() => {
                let dht = self.swarm.behaviour_mut().dht.as_mut();
                let known = dht.map_or(0, |dht| dht.kbuckets().map(|b| b.num_entries()).sum());
                if known <= KNOWN_PEERS_ENOUGH {
                    let at = Instant::now() + ANNOUNCE_DELAY;
                    self.provided.announce_at.get_or_insert(at);
                }
            }
            kad::Event::OutboundQueryProgressed {
                id, result, step, ..
            } => self.on_query(id, result, step.last),
            _ => {}
        }
    }

    fn on_query(&mut self, id: kad::QueryId, result: QueryResult, last: bool) {
        let mut finding = self.provided.finding.iter();
        let Some(&(_, session)) = finding.find(|(query, _)| *query == id) else {
            return;
        };
        if let QueryResult::GetProviders(Ok(GetProvidersOk::FoundProviders { providers, .. })) =
            result
        {
            let own = *self.swarm.local_peer_id();
            for peer in providers.into_iter().filter(|peer| *peer != own) {
                self.add_peer(session, peer);
                // The DHT knows the address while the query runs.
                let dial = DialOpts::peer_id(peer).build();
                if !self.peers.contains_key(&peer)
                    && let Err(error) = self.swarm.dial(dial)
                {
                    tracing::debug!(%peer, %error, "cannot dial a peer");
                }
            }
        }
        if last {
            self.provided.finding.retain(|(query, _)| *query != id);
            self.sessions.notify(session, SessionEvent::Searched);
        }
    }
}

/// Returns the DHT key of a snapshot. Like in all of IPFS, it is the multihash of the root, for any CID
/// version.
fn key(root: &Cid) -> RecordKey {
    RecordKey::new(&root.hash().to_bytes())
}
