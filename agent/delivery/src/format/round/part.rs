//! The message with which two holders of a log of rounds bring each other up to date. All of it is public.

use network::node::limits::REQUEST_SIZE_MAX;
use protocol::block::sha256;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// Request and answer alike. A reader ignores members that it does not know.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Part {
    pub origin: String,
    /// Checkpoint up to which the sender has the log. Empty if it has nothing.
    pub checkpoint: ByteBuf,
    /// Index of the first of `entries`.
    pub first: u64,
    pub entries: Vec<ByteBuf>,
    /// Index of the first entry that the sender lacks.
    pub wanted: u64,
    /// Proof that the log has two histories.
    pub fork: Option<String>,
    /// Cosigned checkpoint, or two recoveries, because of which the fork stands although its key was declared stolen.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub upheld: Vec<ByteBuf>,
    /// The operator's [list of witnesses](super::WitnessList).
    pub witnesses: Option<String>,
    /// The largest checkpoint that each witness has cosigned.
    pub cosigned: Vec<String>,
}

/// Request that needs no subscription, and does not name its sender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub rounds: Part,
    /// [State](Part::state) of the last answer. While it is the same, the receiver waits before it answers.
    #[serde(default)]
    pub seen: Option<ByteBuf>,
}

impl Part {
    /// Returns a part with only a checkpoint and its cosignatures.
    #[must_use]
    pub fn of_checkpoint(note: String) -> Self {
        Self {
            checkpoint: note.clone().into_bytes().into(),
            cosigned: vec![note],
            ..Self::default()
        }
    }

    /// Returns the entries from an index on, or all if they begin later.
    pub(crate) fn entries_from(&self, index: u64) -> Vec<Vec<u8>> {
        let entries = self
            .entries
            .iter()
            .skip(index.saturating_sub(self.first) as usize);
        entries.map(|entry| entry.to_vec()).collect()
    }

    /// Returns a digest of all that the sender has.
    #[must_use]
    pub fn state(&self) -> ByteBuf {
        sha256(&super::encode(&(
            &self.checkpoint,
            &self.fork,
            &self.witnesses,
            &self.cosigned,
            &self.upheld,
        )))
        .to_vec()
        .into()
    }
}

impl Call {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        super::encode(self)
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        if bytes.len() > REQUEST_SIZE_MAX {
            return None;
        }
        serde_ipld_dagcbor::from_slice(bytes).ok()
    }
}
