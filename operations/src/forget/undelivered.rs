//! Keeps a snapshot that no tenant has got from taking the place of a delivery. A round that is killed or fails can leave one.

use std::collections::HashSet;

use jiff::{Timestamp, tz::TimeZone};
use snapshot::{
    catalog::ListedSnapshot,
    retention::{Reason, Rules},
};

use crate::{Error, Session};

/// In a hosted home, adds the reasons that the rules would give if it had only its deliveries.
pub(super) fn keep_displaced(
    session: &Session,
    rules: &Rules,
    now: Timestamp,
    snapshots: &[ListedSnapshot],
    reasons: &mut [Vec<Reason>],
) -> Result<(), Error> {
    if reasons.iter().all(|own| !own.is_empty()) {
        return Ok(());
    }
    let home = session.open_home()?;
    let history = session.account(&home).history()?;
    let delivered: HashSet<_> = history.deliveries.iter().map(|one| one.root).collect();
    let (counted, reasons): (Vec<_>, Vec<_>) = (snapshots.iter().zip(reasons))
        .filter(|(one, _)| delivered.contains(&one.root) || !rules.covers(one))
        .map(|(one, reasons)| (one.clone(), reasons))
        .unzip();
    let found = rules.apply(&counted, now, &TimeZone::system());
    for (own, found) in reasons.into_iter().zip(found) {
        if own.is_empty() {
            *own = found;
        }
    }
    Ok(())
}
