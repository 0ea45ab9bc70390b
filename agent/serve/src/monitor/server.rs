//! Checks the server as a whole: its disks, its log, its tokens and its queue.

use std::path::Path;

use super::problem;
use crate::{
    Failure, Service, Time,
    alerts::{self, Cause, Finding, Incident, Kind},
    database::Tables,
    deliveries::watch,
    error::Result,
    jobs::Job,
    logs, tasks,
    tenants::OWN_TENANT,
    time::DAY,
    tokens::{self, Token},
};

/// Seconds that a scheduled job can wait without an alert.
const WAITING_TIME_MAX: i64 = 60 * 60;
/// Time before the expiry of a token at which its alert is sent, in seconds.
const EXPIRY_NOTICE: i64 = 7 * DAY;

pub(super) fn check(service: &Service) -> Result<()> {
    // If the server's home is also a tenant, the check of that home reports this.
    let is_tenant = service.tenants.peek(OWN_TENANT)?.is_some();
    let log = problem(logs::check(&service.tenants.own_home))?.filter(|_| !is_tenant);
    let mut findings = Vec::from_iter(log.map(|failure| {
        Finding::new(Kind::LogConflict, None, failure).caused_by(Some(Cause::Restore))
    }));
    if findings.is_empty()
        && let Some(failure) = problem(logs::check_rounds(&service.tenants.own_home))?
    {
        findings.push(Finding::new(Kind::LogConflict, None, failure));
    }
    service.database.write(|tables| {
        let now = tables.now()?;
        tasks::correct_clock(tables, now)?;
        tokens::delete_expired(tables, now)?;
        findings.extend(expiring_tokens(tables, now)?);
        findings.extend(missing_homes(service, tables)?);
        findings.extend(stuck_queue(tables, now)?);
        let mut kinds = vec![
            Kind::LogConflict,
            Kind::TokenExpires,
            Kind::InvalidSettings,
            Kind::RunMissed,
        ];
        // This ends an incident from before the move into a shared state.
        kinds.extend(service.database.is_shared().then_some(Kind::LowDiskSpace));
        alerts::update(service, tables, None, &kinds, findings)?;
        alerts::clean_up(service, tables, now)
    })
}

/// Checks the disk of the own home, and those of `others`. Ends their incident only if it `may_end`.
pub(super) fn check_disks(service: &Service, others: &[&Path], may_end: bool) -> Result<()> {
    // Each server of a shared state has a disk of its own, so the incident would change with the leader. Their metrics cover these.
    if service.database.is_shared() {
        return Ok(());
    }
    let paths = others
        .iter()
        .copied()
        .chain([service.tenants.own_home.as_path()]);
    let fullest = paths.map(|path| (store::free_space(path), path)).min();
    let (free, path) = fullest.expect("there is the own home");
    let open = "ended IS NULL AND tenant IS NULL AND json ->> 'kind' = 'low_disk_space' AND json ->> 'role' IS DISTINCT FROM 'summary'";
    let was_low = service.database.read().count::<Incident>(open, &[])? > 0;
    // The incident ends only well above the limit, so that temporary files cause no series of alerts.
    let limit = service.config.min_free_space;
    let is_low = free < limit.saturating_add(if was_low { limit / 4 } else { 0 });
    if is_low == was_low || (was_low && !may_end) {
        return Ok(());
    }
    let mut hint = "add disk space; `souverain prune` frees that of forgotten snapshots".to_owned();
    for plan in watch::promises(service).unwrap_or_default().keys() {
        hint += &format!("; `souverain run {plan}` repeats deliveries that have failed");
    }
    let error = format!("the disk of {} has {} MiB left", path.display(), free >> 20);
    let finding = Finding::new(Kind::LowDiskSpace, None, Failure::new(error, hint));
    let findings = Vec::from_iter(is_low.then(|| finding.caused_by(Some(Cause::DiskSpace))));
    (service.database)
        .write(|tables| alerts::update(service, tables, None, &[Kind::LowDiskSpace], findings))
}

/// Finds scheduled jobs for which no slot becomes free.
fn stuck_queue(tables: Tables<'_>, now: Time) -> Result<Option<Finding>> {
    let count = tables.count::<Job>(
        "state = 'waiting' AND json ->> 'token' IS NULL AND json ->> 'created' < ?",
        &[&(now + -WAITING_TIME_MAX)],
    )?;
    let failure = Failure::new(
        format!("scheduled jobs that have waited for an hour: {count}"),
        "cancel the jobs that hang, or allow more at once with `--jobs`",
    );
    Ok((count > 0).then_some(Finding::new(Kind::RunMissed, None, failure)))
}

/// Finds the tokens that the operator must renew. Short-lived ones are meant to expire.
fn expiring_tokens(tables: Tables<'_>, now: Time) -> Result<Vec<Finding>> {
    let mut findings = Vec::new();
    for token in tables.all::<Token>("expires < ?", &[&(now + EXPIRY_NOTICE)])? {
        if token.expires - token.created > EXPIRY_NOTICE
            && tables
                .first::<Token>("id = ?", &[&token.parent])?
                .is_none_or(|parent| parent.is_operator() && parent.expires > token.expires)
        {
            let hint = format!(
                "create a new token; then `souverain token revoke {}` revokes this one and those that it created",
                token.id
            );
            let failure = Failure::new(
                format!("the token {:?} expires at {}", token.name, token.expires),
                hint,
            );
            findings.push(Finding::new(Kind::TokenExpires, Some(token.id), failure));
        }
    }
    Ok(findings)
}

/// Finds tenants with schedules whose homes have disappeared, as when a disk is not mounted.
fn missing_homes(service: &Service, tables: Tables<'_>) -> Result<Option<Finding>> {
    let scheduled = "SELECT DISTINCT tenant FROM tasks WHERE due IS NOT NULL ORDER BY tenant";
    let mut names = Vec::new();
    store::backing::refresh()?;
    for name in tables.column::<String>(scheduled, &[])? {
        if !service.tenants.exists(&name)? {
            names.push(name);
        }
    }
    let hint = "put the homes back, and check `--tenants`; if a home is gone for good, add the tenant again and remove it";
    Ok(names.first().map(|name| {
        let error = format!(
            "tenants with schedules but without a home: {}, such as {name}",
            names.len()
        );
        Finding::new(Kind::InvalidSettings, None, Failure::new(error, hint))
            .caused_by(Some(Cause::MissingHomes))
    }))
}
