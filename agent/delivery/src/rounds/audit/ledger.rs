//! Verifies the changes of one round after the other, and keeps the facts of each tenant in a compact form.
//!
//! No later round takes a fact out of the ledger. Otherwise a restart of a leaf would erase its missed periods.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use serde::{Deserialize, Serialize};
use tlog::statement::stored::digest;

use super::{
    calendar::{Arrival, TIME_MAX_MS},
    lapses::ShortPromises,
    skipped::Skipped,
};
use crate::{
    DeliveryError, Promise,
    format::round::{
        Change, Changes, Fact, FactKind, FreshPlans, InvalidRound, Label, LeafOutcome, Leaves,
        Round,
    },
    rounds::reading,
};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Ledger {
    #[serde(with = "crate::format::pairs")]
    pub(super) tenants: BTreeMap<Label, Track>,
    pub(super) skipped: Skipped,
    /// See [`Changes::former`].
    pub(super) former: BTreeSet<Cid>,
    /// Indices of the skipped rounds without changes.
    pub(super) missing: BTreeSet<u64>,
    /// Number of rounds so far.
    rounds: usize,
    leaves: Leaves,
}

/// All that the rounds have said about one tenant.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Track {
    pub(super) items: Vec<Item>,
    /// Events with the positions of their rounds.
    pub(super) events: Vec<(usize, EventKind)>,
    pub(super) outcome: LeafOutcome,
    /// Positions of the rounds with which it came and went, in turn.
    moves: Vec<usize>,
    /// Last round before the latest change that had the whole log.
    lacking: Option<usize>,
    /// Numbers of the plans, which count from 0.
    pub(super) plans: BTreeMap<String, usize>,
    pub(super) short: ShortPromises,
    /// Index and time of the last delivery of each plan that was left out.
    thinned: BTreeMap<String, (u64, u64)>,
    /// Positions in `items`, by the ids of the deliveries.
    #[serde(with = "crate::format::pairs")]
    deliveries: BTreeMap<u64, usize>,
    /// Encodings of the other facts, which a restart states again.
    known: BTreeSet<Vec<u8>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Item {
    /// Index of the entry in the tenant's log.
    pub(super) seq: u64,
    pub(super) time_ms: u64,
    pub(super) plan: usize,
    pub(super) arrival: Arrival,
    pub(super) kind: ItemKind,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum ItemKind {
    Promise(Option<Promise>),
    Delivery {
        id: u64,
        received_ms: Option<u64>,
        is_withdrawn: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// Adds the rounds that the ledger lacks. `read` returns the changes of a round, which it needs unless the round is skipped.
    /// Returns the first round whose needed changes are missing.
    pub(super) fn advance<'a>(
        &mut self,
        rounds: &'a [Round],
        mut read: impl FnMut(&Round) -> Result<Option<Vec<u8>>, DeliveryError>,
    ) -> Result<Option<&'a Round>, DeliveryError> {
        let skipped = reading::skipped(rounds);
        let last = self.rounds.checked_sub(1).and_then(|last| rounds.get(last));
        if last
            .is_none_or(|round| round.seq != self.leaves.seq || skipped.last() >= Some(&round.seq))
        {
            *self = Self {
                skipped: Skipped::expecting(
                    rounds.iter().filter(|round| skipped.contains(&round.seq)),
                ),
                ..Self::default()
            };
        }
        for round in &rounds[self.rounds..] {
            let is_skipped = skipped.contains(&round.seq);
            let place = Arrival {
                round: self.rounds,
                base: rounds.binary_search_by_key(&round.base, |one| one.seq).ok(),
                lacking: None,
            };
            match read(round)? {
                None if is_skipped => {
                    self.skipped.lost.insert(round.seq);
                    self.missing.insert(round.seq);
                }
                None => return Ok(Some(round)),
                Some(bytes) if digest(&bytes) != round.changes => return Err(withheld(round)),
                Some(bytes) => {
                    let added = Changes::parse(&bytes).and_then(|changes| {
                        if is_skipped {
                            self.skipped.add(round, &changes, place)
                        } else {
                            self.add(round, changes, place)
                        }
                    });
                    if let Err(reason) = added {
                        *self = Self::default();
                        return Err(DeliveryError::FalseRound {
                            seq: round.seq,
                            reason,
                        });
                    }
                }
            }
            self.rounds += 1;
        }
        Ok(None)
    }

    /// Returns the labels that were not removed before the round at a position.
    pub(super) fn hosted_before(&self, position: usize) -> BTreeSet<Label> {
        let is_hosted = |track: &Track| track.moves.partition_point(|at| *at < position) % 2 == 1;
        self.tenants
            .iter()
            .filter_map(|(label, track)| is_hosted(track).then_some(*label))
            .collect()
    }

    /// Returns the labels that came or went with the round at a position.
    pub(super) fn moved_at(&self, position: usize) -> Vec<Label> {
        self.tenants
            .iter()
            .filter_map(|(label, track)| track.moves.contains(&position).then_some(*label))
            .collect()
    }

    /// Adds the next round of the lineage.
    fn add(&mut self, round: &Round, changes: Changes, place: Arrival) -> Result<(), InvalidRound> {
        self.leaves.verify_next(round, &changes)?;
        self.skipped.keep_base(&self.leaves);
        self.former.extend(changes.former);
        for change in changes.leaves {
            let is_new = !self.tenants.contains_key(&change.label);
            let track = self.tenants.entry(change.label).or_default();
            if is_new || track.outcome == LeafOutcome::Removed {
                track.moves.push(self.rounds);
            }
            let begins_again = !is_new && track.resume(&change, place);
            if is_new && place.base.is_some() {
                track.events.push((self.rounds, EventKind::Joined));
            }
            let arrival = Arrival {
                lacking: track.lacking,
                ..place
            };
            for fact in &change.facts {
                if begins_again && track.has_thinned(fact) {
                    continue;
                }
                track.add(fact, self.skipped.arrival(change.label, fact, arrival));
                if let FactKind::Delivery { plan, .. } = &fact.kind
                    && !begins_again
                    && track.short.has(plan)
                    && let Some(promise) = self.leaves.by_label[&change.label]
                        .summary
                        .promises
                        .get(plan)
                {
                    track.thin(plan, *promise, round.time_ms);
                }
            }
            let revokes = change
                .facts
                .iter()
                .any(|fact| matches!(fact.kind, FactKind::Revoked { .. }));
            if begins_again || revokes {
                track.restate(
                    &self.leaves.by_label[&change.label].summary.promises,
                    round,
                    arrival,
                );
            }
            if change.outcome == LeafOutcome::Removed {
                track.events.push((self.rounds, EventKind::Removed));
                track.moves.push(self.rounds);
            }
            track.outcome = change.outcome;
        }
        self.add_short_promises(round.time_ms.min(TIME_MAX_MS), place);
        Ok(())
    }

    fn add_short_promises(&mut self, time_ms: u64, place: Arrival) {
        let none = FreshPlans::new();
        let event = (place.round, EventKind::PromiseEnded);
        // Each leaf has a track, and both are in the order of the labels.
        let mut leaves = self.leaves.by_label.iter().peekable();
        for (label, track) in &mut self.tenants {
            let leaf = leaves.next_if(|(next, _)| *next == label);
            let leaf = leaf.filter(|(_, leaf)| leaf.outcome != LeafOutcome::Removed);
            let has_ended =
                track
                    .short
                    .add(leaf.map_or(&none, |(_, leaf)| &leaf.fresh), time_ms, place);
            if has_ended && leaf.is_some() && !track.events.contains(&event) {
                track.events.push(event);
            }
        }
    }
}

impl Track {
    /// Prepares for the change in a round. Returns true if it has all facts again.
    fn resume(&mut self, change: &Change, place: Arrival) -> bool {
        // The leaf of a stopped or removed tenant can be older than its log.
        if change.restarts || !matches!(self.outcome, LeafOutcome::Stopped | LeafOutcome::Removed) {
            self.lacking = place.base;
        }
        let event = match self.outcome {
            LeafOutcome::Removed => EventKind::Returned,
            _ if change.restarts => EventKind::Restarted,
            _ => return false,
        };
        self.events.push((place.round, event));
        self.withdraw(0);
        true
    }

    fn add(&mut self, fact: &Fact, arrival: Arrival) {
        match &fact.kind {
            FactKind::Delivery { plan, id } => {
                let fresh = ItemKind::Delivery {
                    id: *id,
                    received_ms: None,
                    is_withdrawn: false,
                };
                let number = self.plans.get(plan).copied();
                let is_same =
                    |item: &&mut Item| item.time_ms == fact.time_ms && Some(item.plan) == number;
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

    /// Leaves out the last delivery but one, if the promise in the log is well kept without it. So a day of minutes takes a few items.
    fn thin(&mut self, plan: &str, promise: Promise, round_ms: u64) -> Option<()> {
        let number = *self.plans.get(plan)?;
        let mut recent = self
            .items
            .iter()
            .enumerate()
            .rev()
            .filter(|(_, item)| item.plan == number);
        let (_, last) = recent.next().filter(|(at, _)| at + 1 == self.items.len())?;
        let (position, middle) = recent.next()?;
        let (_, first) = recent.next()?;
        let (last_id, _) = last.standing_delivery()?;
        let (middle_id, is_received) = middle.standing_delivery()?;
        let (_, was_received) = first.standing_delivery()?;
        let end_ms = first.time_ms + promise.interval_s.min(promise.max_age_s) * 500;
        let times = [
            first.time_ms,
            middle.time_ms,
            last.time_ms,
            round_ms.max(last.time_ms),
            end_ms,
        ];
        if !times.is_sorted() || (is_received && !was_received) {
            return None;
        }
        self.thinned
            .insert(plan.to_owned(), (middle.seq, middle.time_ms));
        self.items.swap_remove(position);
        self.deliveries.remove(&middle_id);
        self.deliveries.insert(last_id, position);
        Some(())
    }

    /// Returns true for a delivery that was left out, and so is not new when a restart states it again.
    fn has_thinned(&self, fact: &Fact) -> bool {
        let FactKind::Delivery { plan, id } = &fact.kind else {
            return false;
        };
        !self.deliveries.contains_key(id)
            && self
                .thinned
                .get(plan)
                .is_some_and(|(seq, time_ms)| fact.seq <= *seq && fact.time_ms <= *time_ms)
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
        let next = self.plans.len();
        let plan = *self.plans.entry(plan.to_owned()).or_insert(next);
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

    /// Lets the promises of a leaf hold from its round on, whatever lost or revoked entries said.
    fn restate(&mut self, promises: &BTreeMap<String, Promise>, round: &Round, arrival: Arrival) {
        self.items
            .extend(self.plans.iter().map(|(plan, number)| Item {
                seq: 0,
                time_ms: round.time_ms.min(TIME_MAX_MS),
                plan: *number,
                arrival,
                kind: ItemKind::Promise(promises.get(plan).copied()),
            }));
    }
}

impl Item {
    /// Returns the id of a delivery that is not withdrawn, and true if it has a receipt.
    fn standing_delivery(&self) -> Option<(u64, bool)> {
        match self.kind {
            ItemKind::Delivery {
                id,
                received_ms,
                is_withdrawn: false,
            } => Some((id, received_ms.is_some())),
            _ => None,
        }
    }
}
