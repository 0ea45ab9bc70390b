//! Keeps short promises in force when the roster is lost, or a home goes back in time.

use std::path::PathBuf;

use super::{
    Result, Roster,
    fresh::PROMISED,
    sql::{self, Sql, number},
};
use crate::format::round::FreshPlans;

/// Short promises in the last leaf of a tenant.
#[derive(Default)]
pub(crate) struct Stated {
    pub(crate) plans: FreshPlans,
    /// False if the tenant's log lacks entries of that leaf.
    pub(crate) is_in_log: bool,
}

impl Roster {
    /// Returns the names and homes of the sound tenants that [`Roster::recall`] has not had yet.
    pub(crate) fn unrecalled(&self) -> Result<Vec<(String, PathBuf)>> {
        let query = "SELECT name, path FROM tenants
            WHERE defect IS NULL AND NOT is_behind AND name NOT IN (SELECT tenant FROM recalled)";
        self.look(|sql| sql.rows(query, [], |row| Ok((row.get(0)?, sql::path(row, 1)?))))
    }

    /// Adds the short promises that the roster lacks, once for each tenant.
    pub(crate) fn recall(&self, found: &[(String, Stated)]) -> Result<()> {
        self.write_each(found, |sql, (name, stated)| take(sql, name, stated))
    }
}

/// Returns the plans with a short promise to a tenant, each with the CID of its newest delivery.
pub(super) fn newest_deliveries(sql: Sql<'_>, name: &str) -> ::sql::Result<Vec<(String, String)>> {
    let query = "SELECT plan, cid FROM plans JOIN freshness USING (tenant, plan) WHERE tenant = ?1 AND cid IS NOT NULL";
    sql.rows(query, [name], |row| Ok((row.get(0)?, row.get(1)?)))
}

/// Takes back the times of those [`newest_deliveries`] that the tenant no longer has.
pub(super) fn doubt_lost(
    sql: Sql<'_>,
    name: &str,
    newest: &[(String, String)],
) -> ::sql::Result<()> {
    let query = "SELECT 1 FROM deliveries WHERE tenant = ?1 AND plan = ?2 AND cid = ?3";
    for (plan, cid) in newest {
        if sql.value::<u8>(query, (name, plan, cid))?.is_none() {
            doubt(sql, name, plan)?;
        }
    }
    Ok(())
}

fn take(sql: Sql<'_>, name: &str, stated: &Stated) -> ::sql::Result<()> {
    let mark = "INSERT INTO recalled SELECT name FROM tenants WHERE name = ?1 ON CONFLICT DO NOTHING RETURNING 1";
    if sql.value::<u8>(mark, [name])?.is_none() {
        return Ok(());
    }
    let insert = format!(
        "INSERT INTO freshness SELECT name, plan, ?3, ?4 {PROMISED} AND name = ?1 AND plan = ?2
        ON CONFLICT DO NOTHING RETURNING 1"
    );
    for (plan, one) in &stated.plans {
        let values = (name, plan, number(one.max_age_s), number(one.current_ms));
        if sql.value::<u8>(&insert, values)?.is_some() && !stated.is_in_log {
            doubt(sql, name, plan)?;
        }
    }
    Ok(())
}

/// Sets a time back to the oldest promise. That is true for each delivery, because a round promises before it reads.
fn doubt(sql: Sql<'_>, name: &str, plan: &str) -> ::sql::Result<()> {
    let statements = [
        "UPDATE freshness SET current_ms = oldest_ms
        FROM (SELECT coalesce(min(time_ms), 0) AS oldest_ms FROM promises WHERE tenant = ?1 AND plan = ?2) AS promised
        WHERE tenant = ?1 AND plan = ?2 AND current_ms > oldest_ms",
        // A short promise begins with a delivery.
        "DELETE FROM freshness WHERE tenant = ?1 AND plan = ?2
        AND NOT EXISTS (SELECT 1 FROM deliveries WHERE tenant = ?1 AND plan = ?2)",
    ];
    statements
        .into_iter()
        .try_for_each(|one| sql.run(one, (name, plan)))
}
