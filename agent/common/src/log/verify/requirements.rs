//! Options that say which key and which cosignatures a log must have.

use std::path::PathBuf;

use protocol::{
    log::{checkpoint::SignedCheckpoint, policy::Policy},
    note::VerifierKey,
};

use crate::{Error, Session, input::OrName};

/// Key and cosignatures that a log must have.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Requirements {
    /// Require this public key, from a source that you trust, or that of the peer with this name [default: known for the home's own log and those of `peer add`]
    #[arg(long, value_name = "VKEY")]
    pub vkey: Option<OrName<VerifierKey>>,
    /// Require cosignatures by a quorum of this witness policy (c2sp.org/tlog-policy)
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Verify only the tree of a log, its signed checkpoint, and the entries that change its keys; this is faster
    #[arg(long)]
    pub tree: bool,
    /// In an audit of all tenants, take the operator's word for the lost and revoked rounds up to this one
    #[arg(long, value_name = "ROUND")]
    pub accept_lost_rounds: Option<u64>,
}

impl Requirements {
    /// Returns the required key. A name stands for the key in the invite of its peer.
    pub(in crate::log) fn key(&self, session: &Session) -> Result<Option<VerifierKey>, Error> {
        Ok(match &self.vkey {
            None => None,
            Some(OrName::Value(key)) => Some(key.clone()),
            Some(OrName::Name(name)) => Some(session.named_peer(name)?.log),
        })
    }

    pub(in crate::log) fn read_policy(&self) -> Result<Option<Policy>, Error> {
        let Some(path) = &self.policy else {
            return Ok(None);
        };
        let text = std::fs::read(path).map_err(|cause| Error::cannot_read(path, &cause))?;
        Ok(Some(Policy::parse(&protocol::text::as_written(&text))?))
    }

    /// Returns how many witnesses of the policy cosigned a checkpoint, or `None` without a policy. Fails if they are not a
    /// quorum.
    pub(super) fn count_cosignatures(
        &self,
        checkpoint: SignedCheckpoint,
    ) -> Result<Option<usize>, Error> {
        let Some(policy) = self.read_policy()? else {
            return Ok(None);
        };
        Ok(Some(policy.verify_quorum(checkpoint)?.cosigned.len()))
    }
}
