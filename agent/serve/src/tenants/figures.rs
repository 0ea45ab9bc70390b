//! Counts the entries and the copies of a home, for the metrics.

use holders::copies::{CopyState, Records, Settings};
use serde::{Deserialize, Serialize};

use super::Tenant;
use crate::{Time, logs};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Figures {
    /// Number of entries, and time of the newest cosignature. An unreadable log has its incident.
    pub(crate) log: Option<(u64, Option<Time>)>,
    /// Number of copies by holder and state.
    pub(crate) copies: Vec<(String, String, usize)>,
}

impl Figures {
    pub(crate) fn of(tenant: &Tenant) -> Self {
        use CopyState::{Copied, Failed, Pending, Unconfirmed};

        if let Some(extract) = &tenant.extract {
            return extract.figures.clone();
        }
        let mut copies = Vec::new();
        for (name, records) in records(tenant) {
            for state in [Pending, Copied, Failed, Unconfirmed] {
                let listed = records.copies().filter(|(_, copy)| !copy.is_forgotten);
                let count = listed
                    .filter(|(_, copy)| records.state(copy) == state)
                    .count();
                let word = serde_json::json!(state)
                    .as_str()
                    .unwrap_or_default()
                    .to_owned();
                copies.push((name.clone(), word, count));
            }
        }
        Self {
            log: logs::size_and_cosignature(&tenant.home).ok(),
            copies,
        }
    }
}

/// Returns the records of all holders by name. Leaves out unreadable ones, which have their incident.
pub(crate) fn records(tenant: &Tenant) -> Vec<(String, Records)> {
    let names = Settings::names(&tenant.home).unwrap_or_default();
    let read = |name| Some((format!("{name}"), Records::read(&tenant.home, name).ok()?));
    names.iter().filter_map(read).collect()
}
