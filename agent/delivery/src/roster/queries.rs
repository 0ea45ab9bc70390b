//! Reads the records of the roster. Opens no hosted home.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use super::{
    Attempt, Cause, Checkpoint, Failure, PERIODS, PlanRecord, Result, Roster, Stop, Subscriber,
    Tenant,
    sealing::{self, Slot},
    sql::{self, Row, Sql, parsed},
};
use crate::{
    Promise, TenantLog,
    format::{entries::Receipt, round::Freshness},
    homes,
    periods::{self, Horizon, Period},
    rules::{Delivery, Promised, Subscribed},
};

impl Roster {
    /// Returns the tenants in the order of their names.
    pub fn tenants(&self) -> Result<Vec<Tenant>> {
        self.read(|sql| tenants(sql, None))
    }

    pub fn tenant(&self, name: &str) -> Result<Option<Tenant>> {
        Ok(self.read(|sql| tenants(sql, Some(name)))?.pop())
    }

    /// Returns the names of the tenants that have an id, in any directory.
    pub fn names_with_id(&self, id: &str) -> Result<Vec<String>> {
        let key = self.database.is_postgres.then(|| id_key(id));
        let condition = match key {
            Some(_) => format!("{ID_KEY} = ?1"),
            None => "id IS NOT NULL".to_owned(),
        };
        let query = |proven| format!("SELECT id, name{proven} FROM tenants WHERE {condition}");
        let convert = |row: &Row<'_>| {
            let has_it = homes::is_same_id(&row.get::<String>(0)?, id) && sealing::is_proven(row)?;
            has_it.then(|| row.get::<String>(1)).transpose()
        };
        let found = self
            .look(|sql| sql.rows(&query(sql.keys().proven_columns()), key.as_slice(), convert))?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Returns the subscribers of a tenant with the revoked ones, oldest first.
    pub fn subscribers(&self, name: &str) -> Result<Vec<Subscriber>> {
        self.look(|sql| subscribers(sql, name))
    }

    /// Returns the last [`PERIODS`] periods of each plan, oldest first.
    pub fn periods(&self, name: &str, now_ms: u64) -> Result<Vec<Period>> {
        let horizon = Horizon {
            complete_ms: now_ms,
            ..Horizon::default()
        };
        let all = periods::judge(&self.read(|sql| history(sql, name))?, horizon).periods;
        let plans = all.chunk_by(|a, b| a.plan == b.plan);
        let recent = plans.flat_map(|plan| &plan[plan.len().saturating_sub(PERIODS)..]);
        Ok(recent.cloned().collect())
    }

    /// Returns the directories that have tenants.
    pub fn directories(&self) -> Result<Vec<PathBuf>> {
        let query = "SELECT path FROM tenants";
        let homes = self.look(|sql| sql.rows(query, [], |row| sql::path(row, 0)))?;
        let directories = BTreeSet::from_iter(homes.iter().filter_map(|home| home.parent()));
        Ok(directories.into_iter().map(Path::to_owned).collect())
    }

    /// Returns a number that differs after each change.
    pub fn revision(&self) -> Result<u64> {
        let revision = self.look(|sql| sql.value("SELECT revision FROM roster", []))?;
        Ok(revision.unwrap_or_default())
    }
}

/// Expression of the index `tenants_by_id` in PostgreSQL.
const ID_KEY: &str = "left(regexp_replace(lower(id COLLATE \"C\"), '[^1-9a-z]', '', 'g'), 64)";

/// Returns the value of [`ID_KEY`], which is the same for all spellings of an id.
fn id_key(id: &str) -> String {
    let lower = id.chars().map(|one| one.to_ascii_lowercase());
    lower
        .filter(|one| matches!(one, '1'..='9' | 'a'..='z'))
        .take(64)
        .collect()
}

pub(super) const SUBSCRIBERS: &str = "SELECT fingerprint, node, since_ms, revoked_ms FROM subscribers WHERE tenant = ?1 ORDER BY since_ms";

pub(super) fn subscribers(sql: Sql<'_>, name: &str) -> ::sql::Result<Vec<Subscriber>> {
    let found = sql.rows(SUBSCRIBERS, [name], |row| {
        let slot = Slot::Node {
            tenant: name,
            fingerprint: &row.get::<String>(0)?,
            since_ms: row.get(2)?,
            revoked_ms: row.get(3)?,
        };
        let Some(node) = row.keys.open(slot, row.get(1)?) else {
            return Ok(None);
        };
        Ok(Some(Subscriber {
            fingerprint: parsed(row, 0)?,
            node,
            since_ms: row.get(2)?,
            revoked_ms: row.get(3)?,
        }))
    })?;
    Ok(found.into_iter().flatten().collect())
}

fn tenants(sql: Sql<'_>, only: Option<&str>) -> ::sql::Result<Vec<Tenant>> {
    let columns = format!("{TENANT}{} FROM tenants", sql.keys().proven_columns());
    let mut tenants = BTreeMap::from_iter(select(sql, "name", &columns, only, tenant)?);
    for (name, plan) in select(sql, "tenant", PLAN, only, plan)? {
        tenants.entry(name).and_modify(|one| one.plans.push(plan));
    }
    for (name, stop) in select(sql, "tenant", STOP, only, stop)? {
        tenants.entry(name).and_modify(|one| one.stops.push(stop));
    }
    for tenant in tenants.values_mut() {
        tenant.plans.sort_by(|a, b| a.plan.cmp(&b.plan));
        tenant.stops.sort_by_key(|stop| stop.kind);
    }
    Ok(tenants.into_values().collect())
}

/// Returns the rows of one tenant or of all, each with the name in the column `key`.
fn select<T>(
    sql: Sql<'_>,
    key: &str,
    columns: &str,
    only: Option<&str>,
    convert: fn(&Row<'_>) -> ::sql::Result<T>,
) -> ::sql::Result<Vec<(String, T)>> {
    let condition = only.map_or(String::new(), |_| format!("WHERE {key} = ?1"));
    let query = format!("SELECT {key}, {columns} {condition}");
    sql.rows(&query, only.as_slice(), |row| {
        Ok((row.get(0)?, convert(row)?))
    })
}

const TENANT: &str = "id, path, has_key, is_suspended, is_leaving, has_left, subscribers, nodes, pending, misuse_ms, bound_row,
    is_behind, defect, log_size, log_root, log_note, EXISTS (SELECT 1 FROM removals WHERE removals.log = tenants.log)";

fn tenant(row: &Row<'_>) -> ::sql::Result<Tenant> {
    let name: String = row.get(0)?;
    if !sealing::is_proven(row)? {
        tracing::warn!(
            tenant = name,
            "ignoring a record of the roster that was written without the secret"
        );
        let defect = row
            .get::<Option<Cause>>(13)?
            .or(Some(Cause::AccountDamaged));
        return Ok(Tenant {
            name,
            path: sql::path(row, 2)?,
            defect,
            ..Tenant::default()
        });
    }
    let binding = row
        .get::<Option<String>>(11)?
        .and_then(|stored| row.keys.open(Slot::Binding(&name), stored));
    Ok(Tenant {
        name,
        id: row.get(1)?,
        path: sql::path(row, 2)?,
        has_key: row.get(3)?,
        is_suspended: row.get(4)?,
        is_leaving: row.get(5)?,
        has_left: row.get(6)?,
        subscribers: row.get(7)?,
        nodes: row.get(8)?,
        pending: row.get(9)?,
        misuse_ms: row.get(10)?,
        row: binding,
        is_behind: row.get(12)?,
        was_removed: row.get(17)?,
        defect: row.get(13)?,
        checkpoint: match row.get::<Option<u64>>(14)? {
            Some(size) => Some(Checkpoint {
                size,
                root: row.get(15)?,
                note: row.get(16)?,
            }),
            None => None,
        },
        stops: Vec::new(),
        plans: Vec::with_capacity(1),
    })
}

const PLAN: &str = "plan, max_age_s, interval_s, promised_ms, deliveries, delivered_ms, cid, is_received, received_ms, bytes_total,
    attempt_ms, row_count, bytes_read, bytes_written, cause, message, hint, short_age_s, current_ms
    FROM plans LEFT JOIN freshness USING (tenant, plan)";

fn plan(row: &Row<'_>) -> ::sql::Result<PlanRecord> {
    let failure = match row.get::<Option<Cause>>(15)? {
        Some(cause) => Some(Failure {
            cause,
            text: row.keys.open_message(row.get(16)?),
            hint: row
                .get::<Option<String>>(17)?
                .map(|hint| row.keys.open_message(hint)),
        }),
        None => None,
    };
    let short: Option<(u64, u64)> = Option::zip(row.get(18)?, row.get(19)?);
    Ok(PlanRecord {
        freshness: short.map(|(max_age_s, current_ms)| Freshness {
            max_age_s,
            current_ms,
        }),
        plan: row.get(1)?,
        promise: promise(row, 2)?,
        promised_ms: row.get(4)?,
        deliveries: row.get(5)?,
        delivered_ms: row.get(6)?,
        cid: row.get(7)?,
        is_received: row.get(8)?,
        received_ms: row.get(9)?,
        bytes_total: row.get(10)?,
        attempt: match row.get::<Option<u64>>(11)? {
            Some(time_ms) => Some(Attempt {
                time_ms,
                failure,
                rows: row.get(12)?,
                bytes_read: row.get(13)?,
                bytes_written: row.get(14)?,
            }),
            None => None,
        },
    })
}

const STOP: &str = "kind, message, hint, detail, since_ms FROM stops";

fn stop(row: &Row<'_>) -> ::sql::Result<Stop> {
    Ok(Stop {
        kind: row.get(1)?,
        text: row.keys.open_message(row.get(2)?),
        hint: row.keys.open_message(row.get(3)?),
        detail: row.get(4)?,
        since_ms: row.get(5)?,
    })
}

fn promise(row: &Row<'_>, first: usize) -> ::sql::Result<Option<Promise>> {
    let times: Option<(u64, u64)> = Option::zip(row.get(first)?, row.get(first + 1)?);
    Ok(times.map(|(max_age_s, interval_s)| Promise {
        max_age_s,
        interval_s,
    }))
}

/// Returns as much of a history as its periods need: no sessions, and no signatures.
fn history(sql: Sql<'_>, name: &str) -> ::sql::Result<TenantLog> {
    let mut history = TenantLog::default();
    for Subscriber {
        node, fingerprint, ..
    } in subscribers(sql, name)?
    {
        history.subscribers.push(Subscribed {
            seq: 0,
            node,
            fingerprint,
            ended: None,
        });
    }
    let query = "SELECT seq, time_ms, plan, max_age_s, interval_s FROM promises WHERE tenant = ?1 ORDER BY seq";
    history.promises = sql.rows(query, [name], |row| {
        Ok(Promised {
            seq: row.get(0)?,
            time_ms: row.get(1)?,
            plan: row.get(2)?,
            promise: promise(row, 3)?,
        })
    })?;
    let query =
        "SELECT seq, time_ms, plan, entry, cid, contents, receipt_node, receipt_ms FROM deliveries
        WHERE tenant = ?1 ORDER BY seq";
    history.deliveries = sql.rows(query, [name], |row| {
        let receipt: Option<(String, u64)> = Option::zip(row.get(6)?, row.get(7)?);
        let receipt = receipt.map(|(node, time_ms)| Receipt {
            node,
            time_ms,
            signature: Vec::new(),
        });
        Ok(Delivery {
            is_frequent: false,
            is_forgotten: false,
            seq: row.get(0)?,
            time_ms: row.get(1)?,
            plan: row.get(2)?,
            entry: parsed(row, 3)?,
            root: parsed(row, 4)?,
            contents: parsed(row, 5)?,
            session: [0; 16],
            receipts: Vec::from_iter(receipt),
        })
    })?;
    Ok(history)
}
