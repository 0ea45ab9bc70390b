//! Tells a tenant when more of its rows may have lost their owner, in a table that has such rows already.
//!
//! The home of the tenant has the hashes of its keys in these tables, in `plans/NAME.orphans`. Without the file, all marks are
//! new, so subscribers keep one more delivery.

use std::{collections::BTreeMap, fs};

use owners::tenant::RowKeys;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use super::gaps::write_record;
use crate::Error;

#[derive(Serialize, Deserialize)]
struct Known {
    mark: u32,
    own: Vec<u64>,
    ownerless: u64,
    /// True if rows have gone, and only the next export knows whether they are orphans.
    is_open: bool,
}

/// Returns [`delivery::Contents::orphan_marks`], and keeps the keys for the next call.
pub(super) fn marks(
    home: &Home,
    plan: &str,
    tables: BTreeMap<String, RowKeys>,
    is_checked: bool,
) -> Result<BTreeMap<String, u32>, Error> {
    let path = home.path().join(format!("plans/{plan}.orphans"));
    let json = fs::read(&path).unwrap_or_default();
    if json.is_empty() && tables.is_empty() {
        return Ok(BTreeMap::new());
    }
    let earlier: BTreeMap<String, Known> = serde_json::from_slice(&json).unwrap_or_default();
    let mut known = BTreeMap::new();
    for (name, RowKeys { own, ownerless }) in tables {
        let last = earlier.get(&name);
        let has_lost = last.is_none_or(|last| !includes(&own, &last.own));
        let mark = match last {
            Some(last) if last.ownerless == ownerless || !(has_lost || last.is_open) => last.mark,
            _ => new_mark()?,
        };
        let is_open = has_lost && !is_checked;
        known.insert(
            name,
            Known {
                mark,
                own,
                ownerless,
                is_open,
            },
        );
    }
    write_record(&path, &known)?;
    Ok(known
        .into_iter()
        .map(|(name, one)| (name, one.mark))
        .collect())
}

pub(super) fn new_mark() -> Result<u32, Error> {
    getrandom::u32().map_err(|cause| Error::failed(format!("cannot get random bytes: {cause}")))
}

/// Compares two sorted lists, in which repetitions count.
fn includes(all: &[u64], part: &[u64]) -> bool {
    let mut rest = all.iter();
    part.iter().all(|key| rest.any(|other| other == key))
}
