//! Results of verifications.

use protocol::log::entry::Outcome;
use serde::Serialize;

use crate::{Error, Session};

/// Facts that a verification has proven.
///
/// A verdict that is not `vouched` only says that the log is consistent: anyone can make such a log under another name. Do not
/// trust `revoked` entries either.
#[derive(Clone, Debug)]
pub enum Verdict {
    Log(VerifiedLog),
    Bundle(Bundled),
    Proof(Proof),
    Archive(Archive),
    Checkpoint(Checkpoint),
}

/// Whole log.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct VerifiedLog {
    pub origin: String,
    pub entries: u64,
    pub root: String,
    pub vkey: String,
    pub keys: u64,
    pub revoked: u64,
    pub vouched: bool,
    /// Earlier name of `vouched`.
    pub trusted: bool,
    pub cosigned: Option<usize>,
    /// True if only the tree, the checkpoint and the changes of keys were verified.
    #[serde(skip)]
    pub is_tree_only: bool,
}

/// Bundle with the entries `from` to `to` of a log of `size` entries.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Bundled {
    pub origin: String,
    pub from: u64,
    pub to: u64,
    pub size: u64,
    pub vkey: String,
    pub vouched: bool,
    /// Earlier name of `vouched`.
    pub trusted: bool,
    pub revoked: u64,
    pub cosigned: u64,
    /// True if a policy was required, so that `cosigned` counts its witnesses.
    #[serde(skip)]
    pub has_policy: bool,
    pub disclosed: Vec<Disclosed>,
    /// Number of entries in this home's copy of the log, if the bundle is older.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub later_size: Option<u64>,
    /// Number of tenants in a bundle of all tenants, also removed ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenants: Option<usize>,
}

/// Detail that a bundle discloses.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Disclosed {
    pub seq: u64,
    pub name: String,
    pub value: String,
}

/// Proof that an entry is in a log of `size` entries. Entries of other programs have no action and no outcome.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Proof {
    pub origin: String,
    pub seq: u64,
    pub size: u64,
    pub vkey: String,
    pub vouched: bool,
    pub action: Option<String>,
    pub outcome: Option<Outcome>,
    pub subject: Vec<String>,
}

/// Archive with the entries `from` to `to`.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Archive {
    pub origin: String,
    pub from: u64,
    pub to: u64,
    pub vouched: bool,
}

/// Signed checkpoint of `size` entries.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Checkpoint {
    pub origin: String,
    pub size: u64,
    pub vkey: String,
    pub vouched: bool,
    pub cosigned: Option<usize>,
}

impl Verdict {
    /// Tells the observer about revoked entries, and about a key that nothing confirms.
    pub fn report_doubts(&self, session: &Session) -> Result<(), Error> {
        let (revoked, vouched, vkey) = match self {
            Self::Log(log) => (log.revoked, log.vouched, &log.vkey),
            Self::Bundle(bundle) => (bundle.revoked, bundle.vouched, &bundle.vkey),
            Self::Proof(_) | Self::Archive(_) | Self::Checkpoint(_) => return Ok(()),
        };
        warn_of_revoked_entries(session, revoked)?;
        if !vouched {
            session.note(format!(
                "signed with {vkey}\nTo check that this is the key of the log, get the key from a \
         source that you trust, and pass it with `souverain log verify … --vkey KEY`"
            ));
        }
        Ok(())
    }
}

/// Warns of entries that were signed with a revoked key.
pub(in crate::log) fn warn_of_revoked_entries(session: &Session, count: u64) -> Result<(), Error> {
    if count == 0 {
        return Ok(());
    }
    session.warn(
        "revoked-entries",
        format!("{count} entries were signed with a key that was revoked: do not trust them"),
    )
}
