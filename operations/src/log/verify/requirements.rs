//! Options that say which key and which cosignatures a log must have.

use std::path::PathBuf;

use operations::{Error, input::OrName};
use protocol::{
    log::{checkpoint::SignedCheckpoint, policy::Policy},
    note::VerifierKey,
};

use crate::context::Context;

/// Printed if the log is verified with a key that nothing confirms.
pub(super) const KEY_NOT_CHECKED: &str = "consistent; key not checked";

#[derive(Debug, Default, clap::Args)]
pub(in crate::commands) struct Requirements {
    /// Require this public key, from a source that you trust, or that of the peer with this name [default: known for the home's own log and those of `peer add`]
    #[arg(long, value_name = "VKEY")]
    pub(super) vkey: Option<OrName<VerifierKey>>,
    /// Require cosignatures by a quorum of this witness policy (c2sp.org/tlog-policy)
    #[arg(long, value_name = "FILE")]
    pub(super) policy: Option<PathBuf>,
    /// Verify only the tree of a log, its signed checkpoint, and the entries that change its keys; this is faster
    #[arg(long)]
    pub(super) tree: bool,
}

impl Requirements {
    /// Returns the required key. A name stands for the key in the invite of its peer.
    pub(super) fn key(&self, context: &Context) -> Result<Option<VerifierKey>, Error> {
        Ok(match &self.vkey {
            None => None,
            Some(OrName::Value(key)) => Some(key.clone()),
            Some(OrName::Name(name)) => Some(context.named_peer(name)?.log),
        })
    }

    pub(super) fn read_policy(&self) -> Result<Option<Policy>, Error> {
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

/// Warns of entries that were signed with a revoked key.
pub(in crate::commands::log) fn warn_of_revoked_entries(
    context: &Context,
    count: u64,
) -> Result<(), Error> {
    if count == 0 {
        return Ok(());
    }
    context.ui.warn(format!(
        "{count} entries were signed with a key that was revoked: do not trust them"
    ))
}

/// Prints the key that was used although nothing confirms it.
pub(super) fn print_unconfirmed_key(context: &Context, vkey: &str) {
    context.note(format!(
        "signed with {vkey}\nTo check that this is the key of the log, get the key from a \
         source that you trust, and pass it with `souverain log verify … --vkey KEY`"
    ));
}
