//! The statement of a round about one tenant, and the label under which it stands.

use std::{fmt, str::FromStr};

use data_encoding::HEXLOWER;
use protocol::{
    block::sha256,
    log::{entry::Tenant, tree::Hash},
};
use serde::{Deserialize, Serialize};

use super::{FreshPlans, InvalidRound, Summary, fresh};

/// Place of a tenant in the map. Only a holder of an entry of the tenant's log can compute it, and the operator cannot choose it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Label(#[serde(with = "serde_bytes")] pub [u8; 32]);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leaf {
    /// Size and root of the tenant's log.
    pub size: u64,
    #[serde(with = "serde_bytes")]
    pub root: Hash,
    pub outcome: LeafOutcome,
    pub summary: Summary,
    #[serde(default, skip_serializing_if = "FreshPlans::is_empty")]
    pub fresh: FreshPlans,
}

/// State of a tenant after a round, as the operator says. The number of each variant is part of the format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeafOutcome {
    #[default]
    Waiting = 0,
    Delivered = 1,
    Failed = 2,
    /// The leaf can be older than the log, which the server cannot read or trust.
    Stopped = 3,
    Suspended = 4,
    NoKey = 5,
    Left = 6,
    /// The next round lacks the label. No label goes in any other way.
    Removed = 7,
}

impl Label {
    /// Takes the origins of both logs, and the random bytes that each entry of the tenant's log has.
    #[must_use]
    pub fn new(rounds: &str, log: &str, tenant: Tenant) -> Self {
        Self(sha256(
            format!(
                "souverain/round-label/v1\n{rounds}\n{log}\n{}\n",
                HEXLOWER.encode(&tenant.0)
            )
            .as_bytes(),
        ))
    }

    /// Returns true if the way to the label turns right at a depth below 256.
    pub(super) fn turns_right(&self, depth: usize) -> bool {
        self.0[depth / 8] & (0x80 >> (depth % 8)) != 0
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl FromStr for Label {
    type Err = InvalidRound;

    fn from_str(text: &str) -> Result<Self, InvalidRound> {
        let bytes = HEXLOWER
            .decode(text.as_bytes())
            .ok()
            .and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or(InvalidRound("a malformed label"))
    }
}

impl Leaf {
    /// Returns the bytes that the map hashes.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let numbers = [
            self.size,
            self.summary.max_age_s().unwrap_or(0),
            self.summary.delivered_ms,
        ]
        .map(u64::to_be_bytes);
        [
            &[self.outcome as u8],
            numbers.as_flattened(),
            &self.root,
            &self.summary.chain,
            &fresh::encode(&self.fresh),
        ]
        .concat()
    }
}

impl LeafOutcome {
    pub(super) fn of_number(number: u8) -> Option<Self> {
        let all = [
            Self::Waiting,
            Self::Delivered,
            Self::Failed,
            Self::Stopped,
            Self::Suspended,
            Self::NoKey,
            Self::Left,
            Self::Removed,
        ];
        all.get(usize::from(number)).copied()
    }
}
