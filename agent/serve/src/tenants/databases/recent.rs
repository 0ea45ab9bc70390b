//! Remembers the databases that jobs have read without a plan, in `databases.json` in the home of their tenant.

use serde::{Deserialize, Serialize};
use snapshot::disk::durable_file;

use super::Export;
use crate::{
    Time,
    error::{Result, at},
    tenants::{Tenant, lock_file},
    time::DAY,
};

pub(crate) const FILE: &str = "databases.json";
/// Seconds for which a job counts as a use of its database.
const LIFETIME: i64 = 90 * DAY;
const USES_MAX: usize = 100;

#[derive(Serialize, Deserialize)]
pub(super) struct RecentUse {
    pub(super) source: String,
    pub(super) selects_rows: bool,
    time: Time,
}

/// Returns the uses of a tenant, newest first. The next job replaces a damaged file.
pub(super) fn read(tenant: &Tenant) -> Vec<RecentUse> {
    let text = tenant.read_record(FILE).unwrap_or_default();
    let mut uses: Vec<RecentUse> = serde_json::from_str(&text).unwrap_or_default();
    uses.retain(|found| Time::now() - found.time < LIFETIME);
    uses
}

pub(crate) fn record(tenant: &Tenant, export: &Export<'_>) -> Result<()> {
    let sources = export.sources.iter();
    let mut uses: Vec<_> = sources
        .filter(|source| connectors::has_prefix(source.as_ref()))
        .map(|source| RecentUse {
            source: source.clone(),
            selects_rows: export.filter.is_some(),
            time: Time::now(),
        })
        .collect();
    if uses.is_empty() {
        return Ok(());
    }
    let _lock = lock_file(&tenant.home.join("plans.lock"))?;
    let is_other = |old: &RecentUse| {
        old.selects_rows != export.filter.is_some() || !export.sources.contains(&old.source)
    };
    uses.extend(read(tenant).into_iter().filter(is_other));
    uses.truncate(USES_MAX);
    let (path, text) = (
        tenant.home.join(FILE),
        serde_json::to_vec(&uses).expect("plain structures serialize"),
    );
    durable_file::replace(&path, &text).map_err(at(&path))
}
