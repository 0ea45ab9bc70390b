//! The part of a tenant's log from which an auditor judges its periods. It names no snapshot, node or key.

use std::{collections::BTreeMap, mem};

use cid::Cid;
use protocol::{
    block::sha256,
    log::{
        entry::{Action, Control, EntryFields, Outcome},
        tree::Hash,
    },
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::InvalidRound;
use crate::format::entries::{Promise, Receipt, SECONDS_MAX, inlined};

/// Maximum length of the name of a plan in bytes, which is all that fits into an entry.
pub(super) const PLAN_LEN_MAX: usize = 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "ByteBuf", into = "ByteBuf")]
pub struct Fact {
    /// Index of the entry in the tenant's log.
    pub seq: u64,
    pub time_ms: u64,
    pub kind: FactKind,
}

/// The id of a delivery is the start of the hash of its entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FactKind {
    Promise {
        plan: String,
        promise: Option<Promise>,
    },
    Delivery {
        plan: String,
        id: u64,
    },
    Receipt {
        id: u64,
        received_ms: u64,
    },
    Left,
    /// A recovery of the log's key has revoked the entries from this index on.
    Revoked {
        from: u64,
    },
}

/// Result of all facts of a log so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Hash that covers all facts, so that the newest leaf confirms what auditors got in each earlier round.
    #[serde(with = "serde_bytes")]
    pub chain: Hash,
    pub promises: BTreeMap<String, Promise>,
    /// Time of the last delivery, or 0.
    pub delivered_ms: u64,
    /// Facts about promises that are not revoked, from which a revocation computes `promises` again.
    #[serde(default)]
    stated: Vec<Fact>,
}

impl Fact {
    /// Returns the fact that an entry states, if any.
    #[must_use]
    pub fn of(entry: &Cid, fields: &EntryFields) -> Option<Self> {
        let id = |entry: &Cid| Some(u64::from_be_bytes(*entry.hash().digest().first_chunk()?));
        let kind = if let Some(Control::Recover { from, .. }) = fields.control {
            FactKind::Revoked { from }
        } else if fields.outcome != Outcome::Ok || fields.subject.is_empty() {
            return None;
        } else if fields.action == Action::PROMISE {
            let (plan, promise) = Promise::parse(&fields.subject)?;
            FactKind::Promise { plan, promise }
        } else if fields.action == Action::DELIVER {
            FactKind::Delivery {
                plan: String::from_utf8(inlined(fields.subject.get(2..)?)).ok()?,
                id: id(entry)?,
            }
        } else if fields.action == Action::DELIVER_RECEIPT {
            let (delivery, receipt) = Receipt::verify(&fields.actor, &fields.subject)?;
            FactKind::Receipt {
                id: id(&delivery)?,
                received_ms: receipt.time_ms,
            }
        } else if fields.action == Action::LEAVE {
            FactKind::Left
        } else {
            return None;
        };
        Some(Self {
            seq: fields.seq,
            time_ms: fields.time_ms,
            kind,
        })
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let (kind, [first, second], plan) = match &self.kind {
            FactKind::Promise { plan, promise } => (
                1,
                promise.map_or([0; 2], |one| [one.max_age_s, one.interval_s]),
                plan.as_str(),
            ),
            FactKind::Delivery { plan, id } => (2, [*id, 0], plan.as_str()),
            FactKind::Receipt { id, received_ms } => (3, [*id, *received_ms], ""),
            FactKind::Left => (4, [0; 2], ""),
            FactKind::Revoked { from } => (5, [*from, 0], ""),
        };
        let numbers = [self.seq, self.time_ms, first, second].map(u64::to_be_bytes);
        [&[kind], numbers.as_flattened(), plan.as_bytes()].concat()
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        let (numbers, plan) = rest
            .split_at_checked(32)
            .filter(|(_, plan)| plan.len() <= PLAN_LEN_MAX)?;
        let [seq, time_ms, first, second] = numbers
            .as_chunks()
            .0
            .first_chunk::<4>()?
            .map(u64::from_be_bytes);
        let plan = String::from_utf8(plan.to_vec()).ok()?;
        let kind = match (kind, first, second) {
            (1, 0, 0) => FactKind::Promise {
                plan,
                promise: None,
            },
            (1, max_age_s @ 1..=SECONDS_MAX, interval_s @ 1..=SECONDS_MAX) => FactKind::Promise {
                plan,
                promise: Some(Promise {
                    max_age_s,
                    interval_s,
                }),
            },
            (2, id, 0) => FactKind::Delivery { plan, id },
            _ if !plan.is_empty() => return None,
            (3, id, received_ms) => FactKind::Receipt { id, received_ms },
            (4, 0, 0) => FactKind::Left,
            (5, from, 0) => FactKind::Revoked { from },
            _ => return None,
        };
        Some(Self { seq, time_ms, kind })
    }
}

impl TryFrom<ByteBuf> for Fact {
    type Error = InvalidRound;

    fn try_from(bytes: ByteBuf) -> Result<Self, InvalidRound> {
        Self::parse(&bytes).ok_or(InvalidRound("a malformed fact"))
    }
}

impl From<Fact> for ByteBuf {
    fn from(fact: Fact) -> Self {
        fact.encode().into()
    }
}

impl Summary {
    pub fn add(&mut self, fact: &Fact) {
        self.chain = sha256(
            &[
                b"souverain/round-fact/v1\n",
                &self.chain[..],
                &fact.encode(),
            ]
            .concat(),
        );
        match fact.kind {
            FactKind::Promise { .. } => self.promise(fact.clone()),
            FactKind::Revoked { from } => {
                self.promises.clear();
                for kept in mem::take(&mut self.stated)
                    .into_iter()
                    .filter(|one| one.seq < from)
                {
                    self.promise(kept);
                }
            }
            FactKind::Delivery { .. } => self.delivered_ms = fact.time_ms,
            FactKind::Receipt { .. } | FactKind::Left => {}
        }
    }

    fn promise(&mut self, fact: Fact) {
        if let FactKind::Promise { plan, promise } = &fact.kind {
            self.promises.remove(plan);
            self.promises
                .extend(promise.map(|promise| (plan.clone(), promise)));
        }
        self.stated.push(fact);
    }

    /// Returns the age in the strictest promise that holds.
    #[must_use]
    pub fn max_age_s(&self) -> Option<u64> {
        self.promises.values().map(|one| one.max_age_s).min()
    }
}
