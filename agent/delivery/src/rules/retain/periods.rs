//! Applies the rules of the user, such as `keep-daily`, so that nothing else takes the place of a delivery.

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap},
};

use cid::Cid;
use jiff::Zoned;
use snapshot::{
    catalog::{ListedSnapshot, SourceId},
    retention::Rules,
};

use super::{Candidate, Holdings, Keep, Policy, Role};

pub(super) fn apply(all: &mut [Candidate<'_>], holdings: &Holdings, policy: &Policy, now: &Zoned) {
    let rules = &policy.rules;
    let grouped = holdings.grouped(policy);
    let apply = |some: &[ListedSnapshot]| rules.apply(some, now.timestamp(), now.time_zone());
    for (one, reasons) in all.iter_mut().zip(apply(&grouped)) {
        one.reasons.extend(reasons.into_iter().map(Keep::Rule));
    }
    if policy.role != Role::Server {
        return;
    }

    // A killed or failed round can have left a snapshot that it has not delivered.
    let (counted, snapshots): (Vec<_>, Vec<_>) = (all.iter_mut().zip(grouped.iter().cloned()))
        .filter(|(one, _)| one.delivery.is_some() || !rules.covers(one.snapshot))
        .unzip();
    for (one, reasons) in counted.into_iter().zip(apply(&snapshots)) {
        if !one.stays() {
            one.reasons.extend(reasons.into_iter().map(Keep::Displaced));
        }
    }

    // The rules of a plan also cover the deliveries of another one that have its name as a tag.
    let is_guarded = |plan: &str| match &policy.plan {
        Some(own) => plan != own,
        None => !policy.forgets_newest,
    };
    let newest = holdings.newest_of_plans();
    for one in all {
        if let Some(plan) = newest
            .get(&one.snapshot.root)
            .filter(|plan| is_guarded(plan))
        {
            one.keep_at_least(Keep::NewestOfPlan((*plan).to_owned()));
        }
    }
}

impl Holdings {
    /// Returns the snapshots as the rules count them: those of a plan together, although one without files has fewer sources.
    #[must_use]
    pub fn grouped(&self, policy: &Policy) -> Cow<'_, [ListedSnapshot]> {
        match (policy.role, &policy.plan) {
            (Role::Owner, _) | (Role::Server, None) => Cow::Borrowed(&self.snapshots),
            _ => Cow::Owned(widened(&self.snapshots, &policy.rules)),
        }
    }

    /// Returns the name of each plan by the root of its newest delivery.
    ///
    /// A copy with other recipients is no replacement: the log does not name it, so no subscriber gets it.
    #[must_use]
    pub fn newest_of_plans(&self) -> HashMap<Cid, &str> {
        let all = self.deliveries.iter();
        let newest: BTreeMap<&str, Cid> = all.map(|one| (&*one.plan, one.root)).collect();
        newest
            .into_iter()
            .map(|(plan, root)| (root, plan))
            .collect()
    }
}

/// Gives each delivery the sources of a later good one that has all of its own. In a group by itself, it would stay for ever.
fn widened(deliveries: &[ListedSnapshot], rules: &Rules) -> Vec<ListedSnapshot> {
    let mut widened = deliveries.to_vec();
    let mut groups: Vec<Vec<SourceId>> = Vec::new();
    for delivery in widened.iter_mut().rev() {
        let own = &delivery.record.source_ids;
        if own.is_empty() || !rules.covers(delivery) {
            continue;
        }
        let includes_own = |group: &&Vec<SourceId>| own.iter().all(|id| group.contains(id));
        if let Some(group) = groups.iter().find(includes_own) {
            delivery.record.source_ids.clone_from(group);
        } else if delivery.is_good() {
            groups.push(own.clone());
        }
    }
    widened
}
