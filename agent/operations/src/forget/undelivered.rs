//! Keeps other snapshots from taking the place of a delivery in a hosted home: one that a killed or failed round has not delivered, and
//! those of another plan.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use cid::Cid;
use delivery::rules::Delivery;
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
    let newest = newest(deliveries);
    for (snapshot, own) in snapshots.iter().zip(reasons) {
        if own.is_empty() {
            own.extend(newest.get(&snapshot.root).cloned().map(Reason::Newest));
        }
    }
}

/// Returns those of `roots` that are the newest delivery of a plan and not damaged, with words for the deliveries of that plan.
///
/// A copy with other recipients is no replacement: the log does not name it, so no subscriber gets it.
pub(super) fn newest_among(
    deliveries: &[Delivery],
    snapshots: &[ListedSnapshot],
    roots: &BTreeSet<Cid>,
) -> Vec<(Cid, String)> {
    let mut newest = newest(deliveries);
    let named = snapshots
        .iter()
        .filter(|one| !one.is_damaged && roots.contains(&one.root));
    named
        .filter_map(|one| newest.remove_entry(&one.root))
        .collect()
}

/// Returns the newest delivery of each plan, with words for the deliveries of that plan.
fn newest(deliveries: &[Delivery]) -> HashMap<Cid, String> {
    let newest: BTreeMap<_, _> = deliveries.iter().map(|one| (&one.plan, one.root)).collect();
    let describe = |plan: &str| match plan {
        "" => "the deliveries without a plan".to_owned(),
        plan => format!("the deliveries of the plan {plan}"),
    };
    (newest.into_iter())
        .map(|(plan, root)| (root, describe(plan)))
        .collect()
}
