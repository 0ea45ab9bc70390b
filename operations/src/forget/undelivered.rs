//! Keeps other snapshots from taking the place of a delivery in a hosted home: one that a killed or failed round has not delivered, and
//! those of another plan.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use cid::Cid;
use delivery::history::Delivery;
use jiff::{Timestamp, tz::TimeZone};
use snapshot::{
    catalog::ListedSnapshot,
    retention::{Reason, Rules},
};

use crate::{Error, text::Printable};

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

/// Fails if `roots` include the newest delivery of a plan, unless it is damaged or a copy with other recipients stays.
pub(super) fn refuse_newest(
    deliveries: &[Delivery],
    snapshots: &[ListedSnapshot],
    roots: &BTreeSet<Cid>,
) -> Result<(), Error> {
    let newest = newest(deliveries);
    for snapshot in snapshots.iter().filter(|one| !one.is_damaged) {
        let root = &snapshot.root;
        let mut copies = snapshots.iter().filter(|one| one.has_same_data(snapshot));
        if let Some(series) = newest.get(root)
            && copies.all(|copy| roots.contains(&copy.root))
        {
            return Err(
                Error::failed(format!("{root} is the newest of {}", Printable(series)))
                    .with_hint("add `--all` to forget it anyway; nothing was forgotten"),
            );
        }
    }
    Ok(())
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
