//! Fetches the changes of rounds from their server, and keeps them beside the copy of the log. No other node gets them.

use std::{slice, time::Duration};

use snapshot::{home::Home, keys::Identities};
use tlog::statement::stored::digest;

use crate::{
    Address, DeliveryError,
    format::{
        audit::{PART_LEN, Query, Reply},
        round::{CHANGES_SIZE_MAX, Round},
        wire::Answer,
    },
    rounds::{Replica, change_files, gossip::Dialer},
};

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const PART_TIMEOUT: Duration = Duration::from_secs(60);

/// Peer that may be the server of a log.
pub(super) struct Source<'a> {
    pub(super) home: &'a Home,
    pub(super) replica: &'a Replica,
    pub(super) dialer: &'a Dialer,
    pub(super) address: &'a Address,
}

/// Returns the stored changes of a round, unless they are missing or damaged.
pub(super) fn kept(replica: &Replica, round: &Round) -> Result<Option<Vec<u8>>, DeliveryError> {
    change_files::read(replica.directory(), round)
}

impl Source<'_> {
    /// Returns `None` unless the peer answers as the server.
    pub(super) fn probe(&self) -> Result<Option<Reply>, DeliveryError> {
        self.ask(&self.query(Identities::ephemeral().1, 0), PROBE_TIMEOUT)
    }

    /// Fetches and stores the changes of a round. Returns `None` if the peer does not send the true ones.
    pub(super) fn fetch(&self, round: &Round) -> Result<Option<Vec<u8>>, DeliveryError> {
        let (identity, recipient) = Identities::ephemeral();
        let mut query = self.query(recipient, round.seq);
        let mut changes = Vec::new();
        while changes.len() <= CHANGES_SIZE_MAX {
            query.offset = changes.len() as u64;
            let Some(part) = self
                .ask(&query, PART_TIMEOUT)?
                .and_then(|reply| identity.decrypt(&reply.part?).ok())
            else {
                return Ok(None);
            };
            changes.extend_from_slice(&part);
            if part.len() < PART_LEN {
                break;
            }
        }
        if digest(&changes) != round.changes {
            return Ok(None);
        }
        change_files::write(self.replica.directory(), round.seq, &changes)?;
        Ok(Some(changes))
    }

    fn query(&self, recipient: String, round: u64) -> Query {
        Query {
            log: self.replica.origin().to_owned(),
            node: self.home.peer_id().to_string(),
            recipient,
            round,
            offset: 0,
        }
    }

    fn ask(&self, query: &Query, timeout: Duration) -> Result<Option<Reply>, DeliveryError> {
        match self.dialer.send(
            slice::from_ref(self.address),
            &query.sign(self.home.node_key()),
            timeout,
        ) {
            Ok(Answer::Changes(reply)) => Ok(Some(reply)),
            Err(DeliveryError::Interrupted) => Err(DeliveryError::Interrupted),
            other => {
                tracing::debug!(address = %self.address, error = ?other.err(), "a peer does not answer as the server");
                Ok(None)
            }
        }
    }
}
