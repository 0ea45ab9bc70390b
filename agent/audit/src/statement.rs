//! Statements: answers of a person to questions that no program can answer. The node signs them, and the log dates them.

use cid::Cid;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use crate::{AuditError, attachments, envelope};

const PAYLOAD_TYPE: &str = "application/vnd.souverain.statement+json";

/// Names of the questions. The catalogue has their texts.
pub const QUESTIONS: [&str; 7] = [
    "ownership",
    "law",
    "staff",
    "contracts",
    "switching",
    "network",
    "records",
];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Statement {
    pub claim: Claim,
    /// Name of the person.
    pub by: String,
    /// RFC 3339 in UTC.
    pub date: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "lowercase")]
pub enum Claim {
    Answer {
        question: String,
        answer: String,
    },
    /// A holder has deleted all copies that it got before the statement.
    Deleted {
        holder: String,
    },
}

impl Statement {
    /// Signs and stores the statement. It counts once the caller has added a log entry with the returned digest.
    pub fn store(&self, home: &Home) -> Result<Cid, AuditError> {
        let payload = serde_json::to_vec(self).expect("strings serialize");
        attachments::store(
            home,
            &envelope::sign(PAYLOAD_TYPE, &payload, home.node_key()),
        )
    }

    /// Returns the signer and the statement in an envelope, or `None` if it is invalid.
    #[must_use]
    pub fn verify(envelope: &[u8]) -> Option<(libp2p_identity::PeerId, Self)> {
        let (signer, payload) = envelope::verify(PAYLOAD_TYPE, envelope).ok()?;
        Some((signer, serde_json::from_slice(&payload).ok()?))
    }

    /// Returns `None` if the file is lost or changed.
    pub(crate) fn read(home: &Home, digest: &Cid) -> Option<Self> {
        let (signer, statement) = Self::verify(&attachments::read(home, digest).ok()?)?;
        (signer == home.peer_id()).then_some(statement)
    }
}
