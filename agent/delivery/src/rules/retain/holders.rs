//! Keeps the last complete deliveries in a tenant's own bucket. Without a node, the tenant has nothing else that guards them.

use std::collections::HashSet;

use cid::Cid;

use super::{Candidate, Keep};
use crate::rules::{Shrinkage, loss};

/// Holder, with the snapshots of this home that it has got.
#[derive(Clone, Debug, Default)]
pub struct Holder {
    pub name: String,
    /// True if it gets each delivery of a hosted tenant.
    pub gets_deliveries: bool,
    /// Snapshots that it has had in full.
    pub reached: HashSet<Cid>,
    /// Snapshots that it has now.
    pub held: HashSet<Cid>,
    /// Highest number of a snapshot that has reached it.
    pub newest: Option<u64>,
}

/// Keeps each delivery that no later one replaces. A later one must stay, and have lost nothing, not even routinely.
///
/// If the holder has anything newer, the later one must have reached it too. Otherwise the server needs no old delivery:
/// [`holders::copies::Due`] leaves the last copy at the holder until its successor arrives.
pub(super) fn keep_complete(all: &mut [Candidate<'_>], holders: &[Holder]) {
    for holder in holders.iter().filter(|holder| holder.gets_deliveries) {
        let mut kept: Vec<&Candidate<'_>> = Vec::new();
        for one in all.iter_mut().rev().filter(|one| one.delivery.is_some()) {
            let is_overtaken = holder.newest > Some(one.snapshot.number());
            let replaces = |later: &&Candidate<'_>| {
                (holder.held.contains(&later.snapshot.root) || !is_overtaken)
                    && (later.snapshot.is_good() || !one.snapshot.is_good())
                    && loss(one.summary(), later.summary()) == Shrinkage::default()
            };
            if !one.stays() && !kept.iter().any(replaces) {
                one.reasons.push(Keep::CompleteAt(holder.name.clone()));
            }
            if one.stays() {
                kept.push(one);
            }
        }
    }
}
