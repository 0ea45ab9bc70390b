//! Keeps other snapshots from taking the place of a delivery in a hosted home: one that a killed or failed round has not delivered, and
//! those of another plan.

use std::collections::{HashMap, HashSet};

use delivery::history::Delivery;
use jiff::{Timestamp, tz::TimeZone};
use snapshot::{
    catalog::ListedSnapshot,
    retention::{Reason, Rules},
};

/// Adds the reasons that the rules would give if the home had only its deliveries.
pub(super) fn keep_displaced(
    deliveries: &[Delivery],
    rules: &Rules,
    now: Timestamp,
    snapshots: &[ListedSnapshot],
    reasons: &mut [Vec<Reason>],
) {
    let delivered: HashSet<_> = deliveries.iter().map(|one| one.root).collect();
    let (counted, reasons): (Vec<_>, Vec<_>) = (snapshots.iter().zip(reasons))
        .filter(|(one, _)| delivered.contains(&one.root) || !rules.covers(one))
        .map(|(one, reasons)| (one.clone(), reasons))
        .unzip();
    let found = rules.apply(&counted, now, &TimeZone::system());
    let explained = |reason| match reason {
        Reason::Period(period) => Reason::Period(format!("{period} of the deliveries")),
        other => other,
    };
    for (own, found) in reasons.into_iter().zip(found) {
        if own.is_empty() {
            own.extend(found.into_iter().map(explained));
        }
    }
}

/// Adds a reason for the newest delivery of each plan, which a subscriber may not have fetched yet.
pub(super) fn keep_newest(
    deliveries: &[Delivery],
    snapshots: &[ListedSnapshot],
    reasons: &mut [Vec<Reason>],
) {
    let newest: HashMap<_, _> = deliveries.iter().map(|one| (&one.plan, one.root)).collect();
    for (snapshot, own) in snapshots.iter().zip(reasons) {
        let plans = newest.iter().filter(|(_, root)| **root == snapshot.root);
        if let Some(plan) = plans.map(|(plan, _)| plan).min().filter(|_| own.is_empty()) {
            own.push(Reason::Newest(match plan.as_str() {
                "" => "the deliveries without a plan".to_owned(),
                plan => format!("the deliveries of the plan {plan}"),
            }));
        }
    }
}
