//! Reads from the log of a hosted home since when its tenant has had its id. Times are in milliseconds since 1970.

use std::path::Path;

use cid::Cid;
use protocol::log::entry::{Action, EntryFields};

use crate::{DeliveryError, history::Delivery};

/// Number of deliveries among which the first one of each plan usually is.
const EARLY_DELIVERIES: usize = 8;

/// Returns the time at which the tenant got its present id.
pub fn assigned_ms(home: &Path) -> Result<Option<u64>, DeliveryError> {
    let changes = entries(home, &Action::CONFIG, usize::MAX)?;
    let newest = changes
        .iter()
        .rfind(|(_, fields)| fields.commit.contains_key("id"));
    Ok(newest.map(|(_, fields)| fields.time_ms))
}

/// Returns the time of the first delivery of one plan, or of any plan.
pub fn first_delivery_ms(home: &Path, plan: Option<&str>) -> Result<Option<u64>, DeliveryError> {
    for most in [EARLY_DELIVERIES, usize::MAX] {
        let first = entries(home, &Action::DELIVER, most)?
            .into_iter()
            .filter_map(|(entry, fields)| Delivery::of(entry, &fields))
            .find(|delivery| plan.is_none_or(|plan| plan == delivery.plan));
        if let Some(first) = first {
            return Ok(Some(first.time_ms));
        }
    }
    Ok(None)
}

fn entries(
    home: &Path,
    action: &Action,
    most: usize,
) -> Result<Vec<(Cid, EntryFields)>, DeliveryError> {
    let Some(log) = tlog::open_own(home)? else {
        return Ok(Vec::new());
    };
    Ok(tlog::entries_with(&log, 0, action, most)?)
}
