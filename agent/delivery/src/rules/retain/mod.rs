//! Decides which snapshots and deliveries stay. Each step only adds reasons, and a snapshot without any is forgotten.

mod frequent;
mod holders;
mod keep;
mod losses;
mod orphans;
mod periods;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use cid::Cid;
use jiff::Zoned;
use snapshot::{
    catalog::{ListedSnapshot, delivered},
    retention::{self, Rules},
};

pub use self::{frequent::default_rules, holders::Holder, keep::Keep, orphans::ANY_TABLE};
use super::{Delivery, Summary};
use crate::Contents;

/// Snapshots, deliveries and holders of a home.
#[derive(Clone, Debug, Default)]
pub struct Holdings {
    /// In the order of [`listed`](snapshot::catalog::listed).
    pub snapshots: Vec<ListedSnapshot>,
    /// In the order of their log.
    pub deliveries: Vec<Delivery>,
    /// Lists of tables, by the digest in a delivery, or by the CID of any other snapshot.
    pub contents: HashMap<Cid, Contents>,
    pub holders: Vec<Holder>,
}

/// Snapshot that stays for a reason which the holdings do not show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pin {
    pub root: Cid,
    pub reason: Keep,
}

#[derive(Clone, Debug, Default)]
pub struct Policy {
    pub role: Role,
    pub rules: Rules,
    /// Plan that applies the rules.
    pub plan: Option<String>,
    /// True if some deliveries are frequent. Without `rules`, the default rules then apply.
    pub thins: bool,
    /// True if the newest deliveries may lack rows that have lost their owner.
    pub has_orphans: bool,
    /// True if even the newest snapshot of a source or plan may go.
    pub forgets_newest: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// A home with its own exports.
    #[default]
    Owner,
    /// The home of a tenant on the server.
    Server,
    /// A home that applies the rules of one of its subscriptions.
    Subscriber,
}

/// A snapshot, and the reasons that it has got so far.
struct Candidate<'a> {
    snapshot: &'a ListedSnapshot,
    /// First entry of the snapshot in the log. An operator can deliver an old snapshot again, with another date.
    delivery: Option<&'a Delivery>,
    contents: Option<&'a Contents>,
    sizes: Vec<(String, u64)>,
    reasons: Vec<Keep>,
}

/// Returns each snapshot that the rules cover, with the reasons to keep it.
#[must_use]
pub fn retain<'a>(
    holdings: &'a Holdings,
    pins: &[Pin],
    policy: &Policy,
    now: &Zoned,
) -> Vec<(&'a ListedSnapshot, Vec<Keep>)> {
    let mut all = holdings.candidates();
    if policy.has_default_rules() {
        frequent::thin(&mut all, &holdings.holders, policy);
    } else {
        periods::apply(&mut all, holdings, policy, now);
    }
    if policy.thins {
        frequent::keep_days(&mut all, policy);
    }

    all.retain(|one| policy.rules.covers(one.snapshot));
    if !policy.forgets_newest {
        let snapshots = Vec::from_iter(all.iter().map(|one| one.snapshot.clone()));
        for (place, source) in retention::newest(&snapshots) {
            all[place].keep_at_least(Keep::NewestOfSource(source.to_owned()));
        }
    }

    let orphans = policy.has_orphans.then(|| orphans::pins(holdings));
    let places: HashMap<Cid, usize> = all.iter().map(|one| one.snapshot.root).zip(0..).collect();
    for pin in pins.iter().chain(orphans.iter().flatten()) {
        if let Some(&place) = places.get(&pin.root) {
            all[place].reasons.push(pin.reason.clone());
        }
    }

    holders::keep_complete(&mut all, &holdings.holders);
    if policy.compares_rows() {
        losses::keep(&mut all, policy.role);
    }
    all.into_iter()
        .map(|one| (one.snapshot, one.reasons))
        .collect()
}

impl Policy {
    #[must_use]
    pub fn has_default_rules(&self) -> bool {
        self.thins && self.rules.is_empty()
    }

    /// Returns false for a subscriber, whose pins name its losses, and for the default rules, which limit them.
    #[must_use]
    pub fn compares_rows(&self) -> bool {
        self.role != Role::Subscriber && !self.has_default_rules()
    }
}

impl Holdings {
    fn candidates(&self) -> Vec<Candidate<'_>> {
        let backwards = self.deliveries.iter().rev();
        let first: HashMap<Cid, &Delivery> = backwards.map(|one| (one.root, one)).collect();

        let all = self.snapshots.iter().map(|snapshot| {
            let delivery = first.get(&snapshot.root).copied();
            let key = delivery.map_or(&snapshot.root, |one| &one.contents);
            Candidate {
                snapshot,
                delivery,
                contents: self.contents.get(key),
                sizes: delivered::sizes(snapshot),
                reasons: Vec::new(),
            }
        });
        all.collect()
    }
}

impl Candidate<'_> {
    fn stays(&self) -> bool {
        !self.reasons.is_empty()
    }

    /// Adds a reason, unless there is one.
    fn keep_at_least(&mut self, reason: Keep) {
        if !self.stays() {
            self.reasons.push(reason);
        }
    }

    fn summary(&self) -> Summary<'_> {
        let mut summary = Summary::of_sizes(&self.sizes);
        summary.contents = self.contents.unwrap_or(summary.contents);
        summary
    }
}
