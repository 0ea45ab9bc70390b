//! Types of the fields of an entry.

use std::{borrow::Cow, fmt};

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

use super::{EntryError, WORD_SIZE_MAX};

/// Owner of a log, identified by random bytes that are generated with its first entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tenant(#[serde(with = "serde_bytes")] pub [u8; 16]);

impl fmt::Display for Tenant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

/// Id of a run of the program, a UUIDv7.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Session(#[serde(with = "serde_bytes")] pub [u8; 16]);

impl Session {
    /// Returns true if the version and variant bits are those of a UUIDv7.
    #[must_use]
    pub fn is_uuid_v7(&self) -> bool {
        self.0[6] >> 4 == 7 && self.0[8] >> 6 == 0b10
    }
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, byte) in self.0.iter().enumerate() {
            let dash = if matches!(i, 4 | 6 | 8 | 10) { "-" } else { "" };
            write!(f, "{dash}{byte:02x}")?;
        }
        Ok(())
    }
}

/// Outcome of the operation that an entry records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    Ok,
    /// The operation was tried and failed.
    Failed,
    /// The operation was not allowed, and not tried.
    Refused,
}

impl Outcome {
    /// Returns the name of the outcome in an entry.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Refused => "refused",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Operation that an entry records. Unknown actions are kept and displayed unchanged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Action(Cow<'static, str>);

/// Defines a constant for each known action, and a list of all.
macro_rules! actions {
    ($($constant:ident = $name:literal: $what:literal;)*) => {
        impl Action {
            $(#[doc = $what] pub const $constant: Self = Self(Cow::Borrowed($name));)*

            /// Actions that this program knows.
            pub const KNOWN: &[Self] = &[$(Self::$constant),*];
        }
    };
}

actions! {
    GENESIS = "genesis": "The log began.";
    EXPORT = "export": "A snapshot was made.";
    SHARE = "share": "A peer, or everyone, was allowed to fetch a snapshot.";
    UNSHARE = "unshare": "A peer, or everyone, no longer may.";
    GROUP = "group": "A group of peers changed.";
    SERVE = "serve": "A peer fetched a block of a snapshot for the first time.";
    PULL = "pull": "A snapshot was fetched from peers.";
    CAR_IMPORT = "car.import": "Snapshots were taken in from files.";
    PIN = "pin": "Another system was asked to hold a snapshot.";
    UNPIN = "unpin": "It was asked to hold it no more.";
    IMPORT = "import": "A snapshot was restored.";
    READ = "read": "Snapshots were listed, searched, compared, verified or mounted at a holder.";
    MIGRATE = "migrate": "A snapshot was fetched, restored and compared.";
    RECIPIENTS_ADD = "recipients.add": "A recipient was added to a snapshot.";
    RECIPIENTS_REMOVE = "recipients.remove": "A recipient was removed from a snapshot.";
    KEY_ROTATE = "key.rotate": "The log's key gave way to a new one.";
    KEY_RECOVER = "key.recover": "The recovery key revoked the log's key, and named a new one.";
    POLICY = "policy": "The policy of witnesses changed.";
    ERASE = "erase": "Keys were destroyed, so that what they opened cannot be read again.";
    CONFIG = "config": "The node's settings changed.";
    FEDERATION = "federation": "The nodes that know each other changed.";
    AUDITOR = "auditor": "The auditors that details are sealed to changed.";
    AGENT_START = "agent.start": "The agent started.";
    AGENT_STOP = "agent.stop": "The agent stopped.";
    ARCHIVE = "archive": "Old entries were archived.";
    FORGET = "forget": "A snapshot was removed from the node's list.";
    REWRITE = "rewrite": "A snapshot was encrypted again with new keys. The subjects are its new and its old root.";
    PRUNE = "prune": "The blocks of forgotten snapshots were deleted.";
    ANONYMIZE = "anonymize": "A snapshot with masked rows was made.";
    RUN = "run": "A plan was run. The entries of its stages have the same session.";
    TOKEN_CREATE = "token.create": "A token of the API was created.";
    TOKEN_REVOKE = "token.revoke": "A token of the API was revoked, with the tokens that it created.";
    TENANT_ADD = "tenant.add": "A home was created for a tenant.";
    TENANT_REMOVE = "tenant.remove": "The home of a tenant is no longer served.";
    PLAN_SET = "plan.set": "A plan was added or changed through the API.";
    PLAN_REMOVE = "plan.remove": "A plan was removed through the API.";
    JOB_CANCEL = "job.cancel": "A job was cancelled.";
    COPY = "copy": "A snapshot was copied to a holder, a CAR file or a folder. For a peer, the second subject is its receipt.";
    COPY_CHECK = "copy.check": "A holder failed the check of a copy, or passed it after a failure.";
    COPY_RELEASE = "copy.release": "A holder no longer has to keep a snapshot.";
    HOLDER_ADD = "holder.add": "A holder was added.";
    HOLDER_REMOVE = "holder.remove": "A holder was removed. Its copies stay.";
    HOLD = "hold": "Receipt: this node holds a complete copy. The subjects are the snapshot and the genesis of its owner's log.";
    HOLD_RELEASE = "hold.release": "This node gave up a copy that its owner had released, or refused to do so.";
    ERASE_RECEIPT = "erase.receipt": "Receipt: this node repeated the erasure of another node. The first subject is the entry of that erasure.";
    REPAIR = "repair": "Damaged or missing blocks of a snapshot were fetched from holders.";
    RECOVER = "recover": "Snapshots were recovered from a holder, or a peer proved that it has the identity of their owner.";
    AUDIT = "audit": "An audit was made. The first subject is the digest of its results.";
    AUDIT_STATE = "audit.state": "A person answered a question of the audit. The subject is the digest of the answer.";
    IDENTITY_BACKUP = "identity.backup": "A copy of the identity outside the home was tested.";
    DRILL = "drill": "A snapshot was restored as a test. The subjects are the snapshot and the digest of the statement.";
    SUBJECT_REQUEST = "subject.request": "A request of a data subject was registered or closed.";
    SUBJECT_EXPORT = "subject.export": "The data of a person was exported.";
    SUBJECT_ERASE = "subject.erase": "The data of a person was erased.";
    EXPORT_TENANTS = "export.tenants": "A database was divided among the homes of its tenants.";
    SUBSCRIBE = "subscribe": "A node subscribed to the deliveries of a tenant. The first subject is the digest of the subscription.";
    UNSUBSCRIBE = "unsubscribe": "A node no longer gets deliveries.";
    TICKET = "ticket": "A ticket for a subscription was issued.";
    TICKET_REVOKE = "ticket.revoke": "The open tickets were revoked.";
    PROMISE = "promise": "The operator stated how old the newest delivery may get.";
    ANNOUNCE = "announce": "The operator stated the addresses of its server.";
    DELIVER = "deliver": "A snapshot was made for the tenant. The second subject is the digest of the list of its tables.";
    DELIVER_RECEIPT = "deliver.receipt": "A subscriber signed that it has a delivery.";
    DELIVER_ERASURES = "deliver.erasures": "The list of the tenant's erasures changed. The subject is its digest.";
    DELIVER_RESUME = "deliver.resume": "The operator confirmed that the log continues here, after a restore or the claim of one.";
    ROUND = "round": "A round has ended. The subjects are the digest of its changes, and its root over all tenants.";
    ROUND_JOIN = "round.join": "The operator named the log of rounds that covers this log.";
    RECEIVE = "receive": "A delivery arrived. The subjects are the snapshot and the entry that delivered it.";
    LEAVE = "leave": "The tenant has left. The subject is the digest of the statement.";
    REGISTER = "register": "The exportable tables and formats were described. The subject is the digest of the description.";
}

impl Action {
    /// Creates an action from its name: `[a-z][a-z0-9.-]*`, at most [`WORD_SIZE_MAX`] bytes.
    pub fn new(name: &str) -> Result<Self, EntryError> {
        if !is_word(name) {
            return Err(EntryError::Field("action"));
        }
        Ok(Self(Cow::Owned(name.to_owned())))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns true if this program knows the action.
    #[must_use]
    pub fn is_known(&self) -> bool {
        Self::KNOWN.contains(self)
    }

    /// Returns the action if its entries change the keys of the log.
    pub(super) fn changes_keys(&self) -> Option<Self> {
        let changing = [Self::GENESIS, Self::KEY_ROTATE, Self::KEY_RECOVER];
        changing.into_iter().find(|action| action == self)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns true if a text is a valid name of an action or a field.
pub(crate) fn is_word(text: &str) -> bool {
    let inner = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'.' || b == b'-';
    text.len() <= WORD_SIZE_MAX
        && text.starts_with(|c: char| c.is_ascii_lowercase())
        && text.bytes().all(inner)
}
