//! Reads from the log of a hosted home since when its tenant has had its id. Times are in milliseconds since 1970.

use std::path::Path;

use protocol::log::entry::Action;

use crate::{DeliveryError, rules::Delivery};

/// Number of deliveries to read at a time.
const BATCH_SIZE: usize = 128;

/// Returns the time at which the tenant got its present id.
pub fn assigned_ms(home: &Path) -> Result<Option<u64>, DeliveryError> {
    let Some(log) = tlog::open_own(home)? else {
        return Ok(None);
    };
    let changes = tlog::rare_entries(home, &log, &Action::CONFIG)?;
    let newest = changes
        .iter()
        .rfind(|(_, fields)| fields.commit.contains_key("id"));
    Ok(newest.map(|(_, fields)| fields.time_ms))
}

/// Returns the time of the first delivery of one plan, or of any plan.
pub fn first_delivery_ms(home: &Path, plan: Option<&str>) -> Result<Option<u64>, DeliveryError> {
    let Some(log) = tlog::open_own(home)? else {
        return Ok(None);
    };
    let mut next = 0;
    loop {
        let entries = tlog::entries_with(&log, next, &Action::DELIVER, BATCH_SIZE)?;
        let Some((_, last)) = entries.last() else {
            return Ok(None);
        };
        next = last.seq + 1;
        let first = entries
            .iter()
            .filter_map(|(entry, fields)| Delivery::of(*entry, fields))
            .find(|delivery| plan.is_none_or(|plan| plan == delivery.plan));
        if let Some(first) = first {
            return Ok(Some(first.time_ms));
        }
    }
}
