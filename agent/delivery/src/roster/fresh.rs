//! Records the time up to which the newest delivery of a plan is current.

use std::collections::{HashMap, HashSet};

use cid::Cid;
use snapshot::clock::now_ms;

use super::{
    Result, Roster,
    intake::{END_FAILURE, LATER_STAGES},
    places,
    sql::{Sql, number},
};
use crate::{format::entries::SECONDS_MAX, homes};

/// Plans and tenants to which a short promise can hold.
pub(super) const PROMISED: &str = "FROM plans JOIN tenants ON name = plans.tenant
    WHERE plans.max_age_s IS NOT NULL AND has_key AND NOT is_suspended AND NOT has_left";

/// Finding of a round that a delivery has all that was committed before a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Current {
    /// Name in the roster.
    pub tenant: String,
    pub root: Cid,
    pub as_of_ms: u64,
}

impl Roster {
    /// Promises some tenants a copy that is at most `max_age_s` old, and notes how current theirs is. Others keep their times.
    ///
    /// Ignores a snapshot that is not the newest delivery of the plan. Does not wait for the disk.
    pub fn record_current(&self, plan: &str, max_age_s: u64, current: &[Current]) -> Result<()> {
        let query = "SELECT tenant, cid FROM plans WHERE plan = ?1 AND cid IS NOT NULL";
        let newest =
            self.look(|sql| sql.rows(query, [plan], |row| Ok((row.get(0)?, row.get(1)?))))?;
        let newest: HashMap<String, String> = newest.into_iter().collect();
        homes::refresh(self.home())?;
        for one in current {
            if newest.get(&one.tenant) != Some(&one.root.to_string())
                && let Some(place) = self.look(|sql| places::named(sql, &one.tenant))?
            {
                self.catch_up_at(&place.path, Some(&place))?;
            }
        }
        let max_age_s = max_age_s.clamp(1, SECONDS_MAX);
        let query = "SELECT tenant FROM plans WHERE plan = ?1 AND cause IS NOT NULL";
        let failed = self.look(|sql| sql.rows(query, [plan], |row| row.get(0)))?;
        let failed: HashSet<String> = failed.into_iter().collect();
        self.write_each(current, |sql, one| {
            record(sql, plan, max_age_s, one, failed.contains(&one.tenant))
        })
    }

    /// Ends the short promise of a plan to all tenants. Durable on return.
    pub fn end_short_promise(&self, plan: &str) -> Result<()> {
        let query = "SELECT 1 FROM freshness WHERE plan = ?1 LIMIT 1";
        if self.look(|sql| sql.value::<u8>(query, [plan]))?.is_none() {
            return Ok(());
        }
        self.write_durably(|sql| sql.run("DELETE FROM freshness WHERE plan = ?1", [plan]))
    }
}

/// Ends the short promises to a tenant that is no longer served. Otherwise it would be overdue when it returns.
pub(super) fn end_unserved(sql: Sql<'_>, name: &str) -> ::sql::Result<()> {
    let delete = format!(
        "DELETE FROM freshness WHERE tenant = ?1 AND plan NOT IN (SELECT plan {PROMISED} AND name = ?1)"
    );
    sql.run(&delete, [name])
}

fn record(
    sql: Sql<'_>,
    plan: &str,
    max_age_s: u64,
    current: &Current,
    has_failed: bool,
) -> ::sql::Result<()> {
    let name = &current.tenant;
    let now = number(now_ms());
    let as_of = number(current.as_of_ms);
    let root = current.root.to_string();
    let newest = format!(
        "{PROMISED} AND name = ?1 AND plan = ?2 AND cid = ?3 AND NOT is_behind AND defect IS NULL"
    );
    if has_failed {
        let end_failure = format!(
            "{END_FAILURE} AND cause NOT IN ('damage', {LATER_STAGES}) AND attempt_ms < ?4 AND EXISTS (SELECT 1 {newest})"
        );
        sql.run(&end_failure, (name, plan, &root, as_of))?;
    }
    // A slow export can report after a later round. A time in the future is that of a wrong clock.
    let note = format!(
        "INSERT INTO freshness SELECT name, plan, ?4, ?5 {newest} ON CONFLICT (tenant, plan) DO UPDATE SET short_age_s = ?4,
            current_ms = CASE WHEN freshness.current_ms BETWEEN ?5 AND ?6 THEN freshness.current_ms ELSE ?5 END"
);
    sql.run(&note, (name, plan, root, max_age_s, as_of.min(now), now))
}
