//! Holds a log of rounds in a home, and the peers with which the home compares it.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use protocol::log::policy::Policy;
use snapshot::keys::log::WitnessKey;

use super::{following::Followed, key::witness_key};
use crate::{
    Address, DeliveryError,
    format::{round::Part, wire::Refusal},
    rounds::{
        Replica, RoundLog,
        peers::{self, Dialer, Peer},
    },
};

/// Time for which a command waits for a witness, and for a peer that the user has named.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(5);
pub(super) const PEER_TIMEOUT: Duration = Duration::from_secs(600);

/// Peer with which a log was not compared.
#[derive(Clone, Debug)]
pub struct Missed {
    pub peer: String,
    pub reason: String,
}

pub(super) struct Holder {
    pub(super) replica: Replica,
    kind: Kind,
}

enum Kind {
    Server(Box<RoundLog>),
    /// A log that the server has replaced. It only gives.
    Former,
    Follower {
        home: PathBuf,
        followed: Followed,
        witness: Option<Box<WitnessKey>>,
    },
}

/// Compares a log once with its witnesses and named peers, and passes the news of each on to the others and to the server.
/// Returns the number of peers that answered, and the others.
pub fn meet(
    home: &Path,
    followed: &Followed,
    dialer: &Dialer,
) -> Result<(usize, Vec<Missed>), DeliveryError> {
    let holder = Holder::follower(home, followed.clone())?;
    let server = Peer::Node(followed.server.clone());
    let before = holder.replica.stamp();
    holder.prepare()?;
    let mut failed: Vec<(Peer, DeliveryError)> = Vec::new();
    let mut answered = 0;
    // The first pass can bring the list of the witnesses, and the second one their news.
    for _ in 0..3 {
        let stamp = holder.replica.stamp();
        let mut all = holder.peers()?;
        all.retain(|peer| {
            (*peer != server || stamp != before || holder.is_named(peer))
                && failed.iter().all(|(other, _)| other != peer)
        });
        let results = peers::at_once(&all, |peer| {
            holder.meet(
                dialer,
                peer,
                if holder.is_named(peer) {
                    PEER_TIMEOUT
                } else {
                    WITNESS_TIMEOUT
                },
            )
        });
        answered = answered.max(
            results
                .iter()
                .filter(|result| matches!(result, Ok(Some(_))))
                .count(),
        );
        failed.extend(
            all.into_iter()
                .zip(results)
                .filter_map(|(peer, result)| Some((peer, result.err()?))),
        );
        if stamp == holder.replica.stamp() {
            break;
        }
    }
    let missed = failed.iter().map(|(peer, error)| Missed {
        peer: peer.to_string(),
        reason: peers::reason(error),
    });
    Ok((answered, missed.collect()))
}

impl Holder {
    pub(super) fn server(log: RoundLog) -> Self {
        Self {
            replica: log.replica(),
            kind: Kind::Server(Box::new(log)),
        }
    }

    pub(super) fn former(replica: Replica) -> Self {
        Self {
            replica,
            kind: Kind::Former,
        }
    }

    pub(super) fn follower(home: &Path, followed: Followed) -> Result<Self, DeliveryError> {
        let witness = followed
            .is_chosen
            .then(|| witness_key(home).map(Box::new))
            .transpose()?;
        Ok(Self {
            replica: Replica::in_home(home, &followed.origin)?,
            kind: Kind::Follower {
                home: home.to_owned(),
                followed,
                witness,
            },
        })
    }

    /// Returns true for a subscriber that has not chosen to gossip. A server can have thousands.
    pub(super) fn is_passive(&self) -> bool {
        matches!(&self.kind, Kind::Follower { witness: None, .. })
    }

    /// Signs what the home owes its peers: the list of the witnesses, or a cosignature.
    pub(super) fn prepare(&self) -> Result<(), DeliveryError> {
        match &self.kind {
            Kind::Server(log) => log.renew_list(),
            Kind::Follower {
                home,
                witness: Some(witness),
                ..
            } => self.replica.cosign(home, witness),
            _ => Ok(()),
        }
    }

    pub(super) fn take(&self, part: &Part) -> Result<u64, DeliveryError> {
        match &self.kind {
            Kind::Server(log) => log.take_back(part),
            Kind::Former => self.replica.size(),
            // A running agent must not bring back a copy that was just forgotten.
            Kind::Follower { .. } if !self.replica.exists() => Err(Refusal::Gone.into()),
            Kind::Follower { .. } => {
                let wanted = self.replica.take(part)?;
                self.prepare()?;
                Ok(wanted)
            }
        }
    }

    pub(super) fn peers(&self) -> Result<Vec<Peer>, DeliveryError> {
        let (followed, own) = match &self.kind {
            Kind::Server(log) => {
                return Ok(log
                    .witnesses()?
                    .iter()
                    .filter_map(Peer::of_witness)
                    .collect());
            }
            Kind::Former => return Ok(Vec::new()),
            Kind::Follower {
                followed, witness, ..
            } => (followed, witness.as_ref().map(|own| own.key())),
        };
        // An operator elsewhere must not point the node at the services of its own machine. Most tickets end with such an address.
        let is_local = followed
            .server
            .first()
            .or(followed.peers.first())
            .is_some_and(Address::is_loopback);
        let policy = self.replica.policy()?;
        let witnesses = policy
            .iter()
            .flat_map(Policy::witnesses)
            .filter(|one| Some(&one.key) != own);
        let witnesses = witnesses
            .filter_map(Peer::of_witness)
            .filter(|peer| is_local || !peer.is_loopback());
        let server = (!followed.server.is_empty()).then(|| Peer::Node(followed.server.clone()));
        let mut all = Vec::from_iter(
            followed
                .peers
                .iter()
                .map(|address| Peer::Node(vec![address.clone()])),
        );
        for peer in witnesses.chain(server) {
            if !all.contains(&peer) {
                all.push(peer);
            }
        }
        Ok(all)
    }

    pub(super) fn meet(
        &self,
        dialer: &Dialer,
        peer: &Peer,
        timeout: Duration,
    ) -> Result<Option<Part>, DeliveryError> {
        match (&self.kind, peer) {
            (Kind::Server(log), Peer::Witness(witness))
                if self.replica.cosigned_by(&witness.key) < self.replica.size()? =>
            {
                log.meet(dialer, peer, WITNESS_TIMEOUT)
            }
            (_, Peer::Witness(_)) => peer.meet(
                dialer,
                &self.replica,
                &|part| self.take(part),
                WITNESS_TIMEOUT,
            ),
            (_, Peer::Node(_)) => {
                peer.meet(dialer, &self.replica, &|part| self.take(part), timeout)
            }
        }
    }

    fn is_named(&self, peer: &Peer) -> bool {
        matches!((&self.kind, peer), (Kind::Follower { followed, .. }, Peer::Node(addresses)) if addresses.iter().all(|one| followed.peers.contains(one)))
    }
}
