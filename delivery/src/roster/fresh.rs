//! Records the time up to which the newest delivery of a plan is current.

use std::collections::HashMap;

use cid::Cid;
use snapshot::clock::now_ms;

use super::{
    Cause, Result, Roster, intake, places,
    sql::{Sql, number},
};
use crate::format::entries::SECONDS_MAX;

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
            self.read(|sql| sql.rows(query, [plan], |row| Ok((row.get(0)?, row.get(1)?))))?;
        let newest: HashMap<String, String> = newest.into_iter().collect();
        for one in current {
            if newest.get(&one.tenant) != Some(&one.root.to_string())
                && let Some(place) = self.read(|sql| places::named(sql, &one.tenant))?
            {
                self.catch_up_at(&place.path, Some(&place))?;
            }
        }
        let max_age_s = max_age_s.clamp(1, SECONDS_MAX);
        self.write(|sql| {
            current
                .iter()
                .try_for_each(|one| record(sql, plan, max_age_s, one))
        })
    }

    /// Ends the short promise of a plan to all tenants. Durable on return.
    pub fn end_short_promise(&self, plan: &str) -> Result<()> {
        let query = "SELECT 1 FROM freshness WHERE plan = ?1 LIMIT 1";
        if self.read(|sql| sql.value::<u8>(query, [plan]))?.is_none() {
            return Ok(());
        }
        self.write_durably(|sql| sql.run("DELETE FROM freshness WHERE plan = ?1", [plan]))
    }
}

/// Ends the short promises to a tenant that is no longer served. Otherwise it would be overdue when it returns.
pub(super) fn end_unserved(sql: Sql<'_>, name: &str) -> rusqlite::Result<()> {
    let delete = format!(
        "DELETE FROM freshness WHERE tenant = ?1 AND plan NOT IN (SELECT plan {PROMISED} AND name = ?1)"
    );
    sql.run(&delete, [name])
}

fn record(sql: Sql<'_>, plan: &str, max_age_s: u64, current: &Current) -> rusqlite::Result<()> {
    let name = &current.tenant;
    let now = number(now_ms());
    let as_of = number(current.as_of_ms);
    let query = format!(
        "SELECT CASE WHEN attempt_ms < ?4 THEN cause END {PROMISED}
        AND name = ?1 AND plan = ?2 AND cid = ?3 AND NOT is_behind AND defect IS NULL"
    );
    let values = (name, plan, current.root.to_string(), as_of);
    let Some(earlier_failure) = sql.value::<Option<Cause>>(&query, values)? else {
        return Ok(());
    };
    if earlier_failure
        .is_some_and(|cause| cause != Cause::Damage && !intake::LATER_STAGES.contains(&cause))
    {
        intake::end_failure(sql, name, plan)?;
    }
    // A slow export can report after a later round. A time in the future is that of a wrong clock.
    sql.run(
        "INSERT INTO freshness VALUES (?1, ?2, ?3, ?4) ON CONFLICT (tenant, plan) DO UPDATE SET short_age_s = ?3,
            current_ms = CASE WHEN freshness.current_ms BETWEEN ?4 AND ?5 THEN freshness.current_ms ELSE ?4 END",
        (name, plan, max_age_s, as_of.min(now), now),
    )
}
