//! Verifies the changes of one round after the other, and keeps the facts of each tenant in a compact form.
//!
//! No later round takes a fact out of the ledger. Otherwise a restart of a leaf would erase its missed periods.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::Serialize;
use tlog::statement::stored::digest;

use super::calendar::{Arrival, TIME_MAX_MS};
use crate::{
    DeliveryError, Promise,
    format::round::{
        Change, Changes, Fact, FactKind, InvalidRound, Label, LeafOutcome, Leaves, Round,
    },
};

#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) tenants: BTreeMap<Label, Track>,
    /// Number of rounds so far.
    pub(super) rounds: usize,
    leaves: Leaves,
}

/// All that the rounds have said about one tenant.
#[derive(Debug, Default)]
pub(super) struct Track {
    pub(super) items: Vec<Item>,
    /// Events with the positions of their rounds.
    pub(super) events: Vec<(usize, EventKind)>,
    pub(super) outcome: LeafOutcome,
    /// Last round before the latest change that had the whole log.
    lacking: Option<usize>,
    plans: BTreeSet<Arc<str>>,
    /// Positions in `items`, by the ids of the deliveries.
    deliveries: BTreeMap<u64, usize>,
    /// Encodings of the other facts, which a restart states again.
    known: BTreeSet<Vec<u8>>,
}

#[derive(Debug)]
pub(super) struct Item {
    /// Index of the entry in the tenant's log.
    pub(super) seq: u64,
    pub(super) time_ms: u64,
    pub(super) plan: Arc<str>,
    pub(super) arrival: Arrival,
    pub(super) kind: ItemKind,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum ItemKind {
    Promise(Option<Promise>),
    Delivery {
        received_ms: Option<u64>,
        is_withdrawn: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// The label is new after the first round.
    Joined,
    /// The tenant's log has its departure.
    Left,
    Removed,
    /// The label is back after its removal.
    Returned,
    /// The log does not continue its last leaf.
    Restarted,
    /// A recovery of the log's key has revoked entries.
    Revoked,
    PromiseEnded,
}

/// Returns the error for a round without its changes.
pub(super) fn withheld(round: &Round) -> DeliveryError {
    DeliveryError::FalseRound {
        seq: round.seq,
        reason: InvalidRound("changes that are missing or altered"),
    }
}

impl Ledger {
    /// Returns the index of the last round, or 0.
    pub(super) fn seq(&self) -> u64 {
        self.leaves.seq
    }

    /// Adds the next round of the lineage. After an error, the ledger is of no further use.
    pub(super) fn add(&mut self, round: &Round, bytes: &[u8]) -> Result<(), DeliveryError> {
        if digest(bytes) != round.changes {
            return Err(withheld(round));
        }
        let refused = |reason| DeliveryError::FalseRound {
            seq: round.seq,
            reason,
        };
        let changes = Changes::parse(bytes).map_err(refused)?;
        self.leaves.verify_next(round, &changes).map_err(refused)?;
        for change in changes.leaves {
            let is_new = !self.tenants.contains_key(&change.label);
            let track = self.tenants.entry(change.label).or_default();
            let begins_again = !is_new && track.resume(&change, self.rounds);
            if is_new && self.rounds > 0 {
                track.events.push((self.rounds, EventKind::Joined));
            }
            let arrival = Arrival {
                round: self.rounds,
                lacking: track.lacking,
            };
            for fact in &change.facts {
                track.add(fact, arrival);
            }
            if begins_again {
                track.restate(
                    &self.leaves.by_label[&change.label].summary.promises,
                    round,
                    arrival,
                );
            }
            if change.outcome == LeafOutcome::Removed {
                track.events.push((self.rounds, EventKind::Removed));
            }
            track.outcome = change.outcome;
        }
        self.rounds += 1;
        Ok(())
    }
}

impl Track {
    /// Prepares for the change in the round at a position. Returns true if it has all facts again.
    fn resume(&mut self, change: &Change, round: usize) -> bool {
        // The leaf of a stopped or removed tenant can be older than its log.
        if change.restarts || !matches!(self.outcome, LeafOutcome::Stopped | LeafOutcome::Removed) {
            self.lacking = round.checked_sub(1);
        }
        let event = match self.outcome {
            LeafOutcome::Removed => EventKind::Returned,
            _ if change.restarts => EventKind::Restarted,
            _ => return false,
        };
        self.events.push((round, event));
        self.withdraw(0);
        true
    }

    fn add(&mut self, fact: &Fact, arrival: Arrival) {
        let fresh = ItemKind::Delivery {
            received_ms: None,
            is_withdrawn: false,
        };
        match &fact.kind {
            FactKind::Delivery { plan, id } => {
                let is_same =
                    |item: &&mut Item| item.time_ms == fact.time_ms && *item.plan == **plan;
                if let Some(item) = self.delivery(*id).filter(is_same) {
                    item.kind = fresh;
                } else {
                    self.deliveries.insert(*id, self.items.len());
                    self.push(fact, plan, arrival, fresh);
                }
            }
            FactKind::Receipt {
                id,
                received_ms: new_ms,
            } => {
                if let Some(Item {
                    kind: ItemKind::Delivery { received_ms, .. },
                    ..
                }) = self.delivery(*id)
                {
                    *received_ms = Some(received_ms.unwrap_or(TIME_MAX_MS).min(*new_ms));
                }
            }
            FactKind::Promise { plan, promise } => {
                if self.note(
                    fact,
                    arrival,
                    promise.is_none().then_some(EventKind::PromiseEnded),
                ) {
                    self.push(fact, plan, arrival, ItemKind::Promise(*promise));
                }
            }
            FactKind::Left => {
                self.note(fact, arrival, Some(EventKind::Left));
            }
            FactKind::Revoked { from } => {
                self.note(fact, arrival, Some(EventKind::Revoked));
                self.withdraw(*from);
            }
        }
    }

    /// Returns true if a fact is new, and then adds its event.
    fn note(&mut self, fact: &Fact, arrival: Arrival, event: Option<EventKind>) -> bool {
        let is_new = self.known.insert(fact.encode());
        self.events
            .extend(event.filter(|_| is_new).map(|event| (arrival.round, event)));
        is_new
    }

    fn delivery(&mut self, id: u64) -> Option<&mut Item> {
        self.items.get_mut(*self.deliveries.get(&id)?)
    }

    fn push(&mut self, fact: &Fact, plan: &str, arrival: Arrival, kind: ItemKind) {
        let plan = self.plans.get(plan).cloned().unwrap_or_else(|| plan.into());
        self.plans.insert(plan.clone());
        self.items.push(Item {
            seq: fact.seq,
            time_ms: fact.time_ms.min(TIME_MAX_MS),
            plan,
            arrival,
            kind,
        });
    }

    fn withdraw(&mut self, from: u64) {
        for item in self.items.iter_mut().filter(|item| item.seq >= from) {
            if let ItemKind::Delivery { is_withdrawn, .. } = &mut item.kind {
                *is_withdrawn = true;
            }
        }
    }

    /// Lets the promises of a restarted log hold from its round on, whatever the lost entries said.
    fn restate(&mut self, promises: &BTreeMap<String, Promise>, round: &Round, arrival: Arrival) {
        self.items.extend(self.plans.iter().map(|plan| Item {
            seq: 0,
            time_ms: round.time_ms.min(TIME_MAX_MS),
            plan: plan.clone(),
            arrival,
            kind: ItemKind::Promise(promises.get(&**plan).copied()),
        }));
    }
}
