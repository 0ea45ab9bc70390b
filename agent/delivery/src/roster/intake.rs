//! Writes the reading of a home into the roster.

use std::path::Path;

use ::sql::{Result, params};
use libp2p_identity::PeerId;
use snapshot::clock::now_ms;

use super::{
    Cause, PERIODS, Stop, StopKind, Subscriber, changes, fresh, queries,
    reading::{Facts, News, Reading},
    sealing::Slot,
    sql::{Sql, bytes, number},
};
use crate::account_state::State;

/// Causes of the stages after a delivery, which no further delivery ends, as a list in SQL.
pub(super) const LATER_STAGES: &str =
    "'incomplete', 'unowned_rows', 'holder', 'own_bucket', 'forget'";
pub(super) const END_FAILURE: &str =
    "UPDATE plans SET cause = NULL, message = NULL, hint = NULL WHERE tenant = ?1 AND plan = ?2";

const STOP_KINDS: &str = "SELECT kind FROM stops WHERE tenant = ?1";

/// Saves [`take_pause`] and [`take`] their round trips, during which the writers of all servers would wait.
pub(super) fn read_ahead(sql: Sql<'_>, name: &str) -> Result<()> {
    sql.read_ahead(STOP_KINDS, [name])?;
    sql.read_ahead(queries::SUBSCRIBERS, [name])
}

pub(super) fn take(
    sql: Sql<'_>,
    name: &str,
    home: &Path,
    stamp: Option<&[u8]>,
    reading: &Reading,
) -> Result<()> {
    let known = queries::subscribers(sql, name)?;
    let (is_behind, defect) = match reading {
        Reading::Defect(cause) => (false, Some(cause.name())),
        Reading::Sound(facts) if !has_revoked_subscriber(&known, &facts.account) => {
            take_tenant(sql, name, home, facts)?;
            take_subscribers(sql, name, &known, facts)?;
            take_promises(sql, name, facts)?;
            take_deliveries(sql, name, &facts.news)?;
            take_forgotten(sql, name, &facts.news)?;
            take_receipts(sql, name, &facts.news)?;
            for plan in &facts.unconfirmed {
                let update = "UPDATE plans SET is_received = FALSE, received_ms = NULL WHERE tenant = ?1 AND plan = ?2";
                sql.run(update, (name, plan))?;
            }
            fresh::end_unserved(sql, name)?;
            (false, None)
        }
        Reading::Sound(_) | Reading::Behind => (true, None),
    };
    sql.run(
        "UPDATE tenants SET seen = (SELECT revision FROM roster), stamp = ?2, defect = ?4,
            is_behind = (?3 OR EXISTS (SELECT 1 FROM removals WHERE removals.log = tenants.log)) WHERE name = ?1",
        (name, stamp, is_behind, defect),
    )
}

/// Updates a tenant's rollback stops to match the pause that its home records.
pub(super) fn take_pause(sql: Sql<'_>, name: &str, pause: Option<&Stop>) -> Result<()> {
    for kind in sql.rows(STOP_KINDS, [name], |row| row.get::<StopKind>(0))? {
        if kind.cause() == Cause::Rollback && pause.is_none_or(|stop| stop.kind != kind) {
            changes::clear_stop(sql, name, kind)?;
        }
    }
    pause.map_or(Ok(()), |stop| changes::stop(sql, name, stop))
}

/// Deletes what the roster has from the log of a tenant, and the revocations that `account` contradicts.
pub(super) fn rewind(sql: Sql<'_>, name: &str, account: &State) -> Result<()> {
    for statement in [
        "DELETE FROM deliveries WHERE tenant = ?1",
        "DELETE FROM promises WHERE tenant = ?1",
        "UPDATE plans SET deliveries = 0, delivered_seq = NULL, delivered_ms = NULL, cid = NULL, is_received = FALSE,
            received_ms = NULL WHERE tenant = ?1",
    ] {
        sql.run(statement, [name])?;
    }
    account.subscribers.iter().try_for_each(|one| {
        let delete = "DELETE FROM subscribers WHERE tenant = ?1 AND fingerprint = ?2";
        sql.run(delete, (name, one.fingerprint.to_string()))
    })
}

/// Returns true if an old account has come back. A node that subscribes again has a new time.
fn has_revoked_subscriber(known: &[Subscriber], account: &State) -> bool {
    let mut revoked = known.iter().filter(|one| one.revoked_ms.is_some());
    revoked.any(|old| {
        let mut active = account.subscribers.iter();
        active.any(|one| one.fingerprint == old.fingerprint && one.time_ms == old.since_ms)
    })
}

fn take_tenant(sql: Sql<'_>, name: &str, home: &Path, facts: &Facts) -> Result<()> {
    let account = &facts.account;
    let head = facts.log.as_ref().map(|(_, head)| head);
    let nodes = account
        .subscribers
        .iter()
        .filter(|one| one.node.parse::<PeerId>().is_ok());
    let log = facts.log.as_ref().map(|(identity, _)| identity);
    let has_left = account.left().is_some();
    let is_leaving = account.leaving.is_some() && !has_left;
    let is_suspended = match facts.is_suspended {
        None => sql.value("SELECT is_suspended FROM tenants WHERE name = ?1", [name])?,
        known => known,
    };
    let proven = params![
        name,
        bytes(home),
        log,
        account.id,
        facts.has_key,
        is_suspended,
        is_leaving,
        has_left
    ];
    if let Some(proof) = sql.keys().prove(proven) {
        sql.run(
            "UPDATE tenants SET proof = ?2 WHERE name = ?1",
            (name, proof),
        )?;
    }
    sql.run(
        "UPDATE tenants SET log = ?2, log_size = ?3, log_root = ?4, log_note = ?5, id = ?6, has_key = ?7, is_suspended = ?8,
            is_leaving = ?9, has_left = ?10, subscribers = ?11, nodes = ?12, pending = ?13, misuse_ms = ?14 WHERE name = ?1",
        params![
            name,
            log,
            head.map(|head| head.size),
            head.map(|head| head.root),
            head.map(|head| &head.note),
            account.id,
            facts.has_key,
            is_suspended,
            is_leaving,
            has_left,
            account.subscribers.len(),
            nodes.count(),
            account.pending.len(),
            account.misuse.map(number),
        ],
    )?;
    sql.run("DELETE FROM lost_settings WHERE tenant = ?1", [name])?;
    if facts.lacks_settings || facts.has_invalid_settings {
        sql.run(
            "INSERT INTO lost_settings VALUES (?1, ?2)",
            (name, facts.lacks_settings),
        )?;
    }
    let state = serde_json::to_string(account).expect("plain structures serialize");
    sql.run(
        "INSERT INTO accounts VALUES (?1, ?2) ON CONFLICT (tenant) DO UPDATE SET state = ?2",
        (name, sql.keys().seal(Slot::Account(name), &state)?),
    )
}

fn take_subscribers(sql: Sql<'_>, name: &str, known: &[Subscriber], facts: &Facts) -> Result<()> {
    let put = "INSERT INTO subscribers VALUES (?1, ?2, ?3, ?4, ?5)
        ON CONFLICT (tenant, fingerprint) DO UPDATE SET node = ?3, since_ms = ?4, revoked_ms = ?5";
    // The account decides who is a subscriber. The log adds those that came and went between two readings.
    let active = &facts.account.subscribers;
    let logged = facts.news.subscribers.values();
    let former = (logged.filter(|one| one.revoked_ms.is_some()))
        .chain(
            known
                .iter()
                .filter(|one| one.revoked_ms.is_none() && !facts.was_paused),
        )
        .filter(|old| active.iter().all(|one| one.fingerprint != old.fingerprint));
    let store = |fingerprint: String, node: &str, since_ms: u64, revoked_ms: Option<i64>| {
        let since_ms = number(since_ms);
        let slot = Slot::Node {
            tenant: name,
            fingerprint: &fingerprint,
            since_ms,
            revoked_ms,
        };
        let node = sql.keys().seal(slot, node)?;
        sql.run(put, (name, fingerprint, node, since_ms, revoked_ms))
    };
    for one in former {
        let revoked_ms = Some(number(one.revoked_ms.unwrap_or_else(now_ms)));
        store(
            one.fingerprint.to_string(),
            &one.node,
            one.since_ms,
            revoked_ms,
        )?;
    }
    active
        .iter()
        .try_for_each(|one| store(one.fingerprint.to_string(), &one.node, one.time_ms, None))
}

fn take_promises(sql: Sql<'_>, name: &str, facts: &Facts) -> Result<()> {
    for one in &facts.news.promises {
        let max_age_s = one.promise.map(|promise| promise.max_age_s);
        let interval_s = one.promise.map(|promise| promise.interval_s);
        sql.run(
            "INSERT INTO promises VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
            (
                name,
                &one.plan,
                one.seq,
                number(one.time_ms),
                max_age_s,
                interval_s,
            ),
        )?;
        if one.promise.is_none() {
            sql.run(END_FAILURE, (name, &one.plan))?;
        }
    }
    sql.run(
        "UPDATE plans SET max_age_s = NULL WHERE tenant = ?1",
        [name],
    )?;
    for (plan, (promise, since_ms)) in &facts.account.promises {
        sql.run(
            "INSERT INTO plans (tenant, plan, max_age_s, interval_s, promised_ms) VALUES (?1, ?2, ?3, ?4, ?5)
            ON CONFLICT (tenant, plan) DO UPDATE SET max_age_s = ?3, interval_s = ?4, promised_ms = ?5",
            (name, plan, number(promise.max_age_s), number(promise.interval_s), number(*since_ms)),
        )?;
    }
    Ok(())
}

fn take_deliveries(sql: Sql<'_>, name: &str, news: &News) -> Result<()> {
    for (plan, (count, deliveries)) in &news.deliveries {
        for one in deliveries {
            let [entry, cid, contents] =
                [one.entry, one.root, one.contents].map(|cid| cid.to_string());
            sql.run(
                "INSERT INTO deliveries VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, NULL, NULL)",
                (
                    name,
                    plan,
                    one.seq,
                    number(one.time_ms),
                    entry,
                    cid,
                    contents,
                ),
            )?;
        }
        let newest = deliveries.back().expect("a delivery has added the plan");
        sql.run(
            "INSERT INTO plans (tenant, plan, deliveries, delivered_seq, delivered_ms, cid) VALUES (?1, ?2, ?3, ?4, ?5, ?6)
            ON CONFLICT (tenant, plan) DO UPDATE
            SET deliveries = plans.deliveries + ?3, delivered_seq = ?4, delivered_ms = ?5, cid = ?6, is_received = FALSE",
            (name, plan, count, newest.seq, number(newest.time_ms), newest.root.to_string()),
        )?;
        sql.run(
            &format!("{END_FAILURE} AND cause NOT IN ({LATER_STAGES})"),
            (name, plan),
        )?;
        trim(sql, name, plan)?;
    }
    Ok(())
}

/// Notes the plans whose newest delivery the home no longer has, or has again.
fn take_forgotten(sql: Sql<'_>, name: &str, news: &News) -> Result<()> {
    const FORGOTTEN: &str =
        "UPDATE plans SET cid = NULL WHERE tenant = ?1 AND CAST(?2 AS TEXT) LIKE '%' || cid || '%'";
    const IMPORTED: &str = "UPDATE plans SET cid = (SELECT d.cid FROM deliveries d
            WHERE d.tenant = plans.tenant AND d.plan = plans.plan AND d.seq = plans.delivered_seq AND CAST(?2 AS TEXT) LIKE '%' || d.cid || '%')
        WHERE tenant = ?1 AND cid IS NULL";
    for (statement, wanted) in [(FORGOTTEN, false), (IMPORTED, true)] {
        let roots = (news.is_present.iter()).filter(|(_, is_present)| **is_present == wanted);
        let roots = Vec::from_iter(roots.map(|(root, _)| root.to_string()));
        if !roots.is_empty() {
            sql.run(statement, (name, roots.join(" ")))?;
        }
    }
    Ok(())
}

fn take_receipts(sql: Sql<'_>, name: &str, news: &News) -> Result<()> {
    for (entry, receipt, arrival_ms) in &news.receipts {
        let entry = entry.to_string();
        sql.run(
            "UPDATE deliveries SET receipt_node = ?3, receipt_ms = ?4
            WHERE tenant = ?1 AND entry = ?2 AND (receipt_ms IS NULL OR receipt_ms > ?4)",
            (name, &entry, &receipt.node, number(receipt.time_ms)),
        )?;
        sql.run(
            "UPDATE plans SET received_ms = ?3, is_received = (is_received OR delivered_seq = d.seq) FROM deliveries AS d
            WHERE plans.tenant = ?1 AND d.tenant = ?1 AND d.plan = plans.plan AND d.entry = ?2",
            (name, &entry, number(*arrival_ms)),
        )?;
    }
    Ok(())
}

/// Deletes old deliveries and promises. Keeps those needed to compute the last [`PERIODS`] periods.
fn trim(sql: Sql<'_>, name: &str, plan: &str) -> Result<()> {
    let own = "tenant = ?1 AND plan = ?2";
    let old = format!(
        "{own} AND seq < (SELECT seq FROM deliveries WHERE {own} ORDER BY seq DESC LIMIT 1 OFFSET {PERIODS})"
    );
    sql.run(&format!("DELETE FROM deliveries WHERE {old}"), (name, plan))?;
    let delete = format!(
        "DELETE FROM promises WHERE {own} AND seq < (SELECT max(seq) FROM promises WHERE {old})"
    );
    sql.run(&delete, (name, plan))
}
