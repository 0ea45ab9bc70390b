//! Watches the homes for changes and problems.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use crossbeam_channel::{Receiver, RecvTimeoutError};

use crate::{
    Failure, Service, Time, agents,
    alerts::{self, Finding, Incident, Kind},
    copies,
    database::Tables,
    deliveries::watch::{self, Promises},
    error::Result,
    jobs::{Job, Reason},
    logs,
    snapshots::{self, StoreSummary},
    subjects,
    tasks::{self, Task},
    tenants::{Stamp, Tenant, stamps},
    time::DAY,
    tokens::{self, Token},
};

const SCAN_INTERVAL: Duration = Duration::from_secs(3);
/// Time that each tenant adds to the interval once there are many, so that an idle server stays idle.
const SCAN_INTERVAL_PER_TENANT: Duration = Duration::from_millis(10);
/// Interval for checking what changes with time alone, in each home and in the server.
const TENANT_INTERVAL: Duration = Duration::from_secs(300);
const SERVER_INTERVAL: Duration = Duration::from_secs(60);
/// Seconds that a scheduled job can wait without an alert.
const WAITING_TIME_MAX: i64 = 60 * 60;
/// Time before the expiry of a token at which its alert is sent, in seconds.
const EXPIRY_NOTICE: i64 = 7 * DAY;

/// State of the files of a home at its last check.
struct Checked {
    stamps: Vec<Stamp>,
    /// State of the plans of the server, whose promises the home has.
    promises: Vec<Stamp>,
    agent: Option<Result<(), Failure>>,
    time: Instant,
    /// Time after which the home is checked again in any case.
    interval: Duration,
}

/// Watches until the sender of `stop` is dropped. Then stops the agents.
pub(crate) fn run(service: &Service, stop: &Receiver<()>) {
    let (mut checked, mut next_server_check) = (HashMap::new(), Instant::now());
    let (mut was_low, mut promises) = (false, Promises::default());
    loop {
        let interval = SCAN_INTERVAL_PER_TENANT * checked.len().try_into().unwrap_or(u32::MAX);
        let deadline = Instant::now() + SCAN_INTERVAL.max(interval);
        if let Some(tenants) = service.report("list the tenants", service.tenants.all()) {
            agents::supervise(service, &tenants);
            let is_low =
                store::free_space(&service.tenants.own_home) < service.config.min_free_space;
            if next_server_check <= Instant::now()
                || is_low != was_low
                || checked.len() > tenants.len()
            {
                checked.retain(|name, _| tenants.iter().any(|tenant| tenant.name == *name));
                if service
                    .report("check the server", check_server(service, &tenants))
                    .is_some()
                {
                    (next_server_check, was_low) = (Instant::now() + SERVER_INTERVAL, is_low);
                }
                service.report(
                    "delete expired downloads",
                    subjects::case::clean_up(service),
                );
                service.report("reserve disk space", service.database.reserve_space());
            }
            promises.refresh(service);
            scan(service, &promises, tenants, &mut checked, deadline);
        }
        if stop.recv_deadline(deadline) == Err(RecvTimeoutError::Disconnected) {
            return agents::supervise(service, &[]);
        }
    }
}

/// Checks changed homes until the deadline, beginning with the one that has waited longest.
fn scan(
    service: &Service,
    promises: &Promises,
    mut tenants: Vec<Arc<Tenant>>,
    checked: &mut HashMap<String, Checked>,
    deadline: Instant,
) {
    tenants.sort_by_cached_key(|tenant| checked.get(&tenant.name).map(|last| last.time));
    for tenant in tenants.iter().take_while(|_| Instant::now() < deadline) {
        let stamps = [
            &tenant.stamps[..],
            &stamps(&tenant.home, &["head", "log/own", "plans"]),
            &copies::stamps(tenant),
        ]
        .concat();
        let mut now = Checked {
            stamps,
            promises: promises.stamps.clone(),
            agent: agents::outcome(service, tenant),
            time: Instant::now(),
            interval: TENANT_INTERVAL,
        };
        let last = checked.get(&tenant.name);
        let are_new = last.is_none_or(|last| last.promises != now.promises);
        let is_unchanged = |last: &Checked| {
            last.stamps == now.stamps
                && last.agent == now.agent
                && last.time.elapsed() < last.interval
        };
        if !are_new && last.is_some_and(is_unchanged) {
            continue;
        }
        // Before the checks, so that no promise can pass unnoticed in between.
        now.interval = watch::interval(service, tenant, TENANT_INTERVAL);
        // If one of these fails, the log has its incident, and the next check or run repeats the step.
        service.report("state a promise", promises.state(service, tenant, are_new));
        service.report("end a departure", watch::end_departure(service, tenant));
        let result = check_home(service, tenant, now.agent.clone())
            .and_then(|()| check_deliveries(service, tenant));
        if service.report("check a home", result).is_some() {
            checked.insert(tenant.name.clone(), now);
        }
    }
}

fn check_deliveries(service: &Service, tenant: &Tenant) -> Result<()> {
    let missed = service.report(
        "check the promises",
        watch::missed_deliveries(service, tenant),
    );
    let reused = Vec::from_iter(watch::reused_ticket(tenant));
    service.database.write(|tables| {
        // Without its state, nothing is known of a tenant.
        if tenant.problem.is_some() || service.tenants.find(&tenant.name).is_err() {
            return Ok(());
        }
        let update =
            |kind, findings| alerts::update(service, tables, Some(&tenant.name), &[kind], findings);
        update(Kind::TicketReused, reused)?;
        missed.map_or(Ok(()), |missed| update(Kind::DeliveryMissed, missed))
    })
}

fn check_home(
    service: &Service,
    tenant: &Tenant,
    agent: Option<Result<(), Failure>>,
) -> Result<()> {
    let failure = |result: Result<()>| result.err().map(|error| error.failure());
    let unreadable = failure(snapshots::refresh(service, tenant));
    let damaged = StoreSummary::of(service.database.read(), tenant)?.damaged;
    let hint = "`souverain pull` or `souverain car import` repairs a snapshot from a copy; then verify it again";
    let damaged = damaged.first().map(|cid| {
        Failure::new(
            format!("damaged snapshots: {}, such as {cid}", damaged.len()),
            hint,
        )
    });
    let mut checks = vec![
        (Kind::Damage, unreadable.or(damaged)),
        (Kind::LogConflict, failure(logs::check(&tenant.home))),
        (Kind::InvalidSettings, tenant.problem.clone()),
    ];
    checks.extend(agent.map(|outcome| (Kind::AgentFailed, outcome.err())));
    let kinds: Vec<Kind> = checks.iter().map(|(kind, _)| *kind).collect();
    let findings = checks.into_iter().filter_map(|(kind, failure)| {
        Some(Finding {
            kind,
            subject: None,
            failure: failure?,
        })
    });
    let copies = copies::findings(tenant);
    service.database.write(|tables| {
        // The tenant may have been removed during the checks.
        if service.tenants.find(&tenant.name).is_ok() {
            alerts::update(
                service,
                tables,
                Some(&tenant.name),
                &kinds,
                findings.collect(),
            )?;
            alerts::update(
                service,
                tables,
                Some(&tenant.name),
                &[Kind::CopyFailed],
                copies,
            )?;
        }
        synchronize(service, tables, &tenant.name)?;
        check_tasks(service, tables, &tenant.name)
    })
}

/// Applies changed files at once. If this fails, the next scan applies them.
pub(crate) fn apply_change(service: &Service, name: &str) {
    service.report(
        "update the schedules",
        service
            .database
            .write(|tables| synchronize(service, tables, name)),
    );
}

/// Makes the tasks of a tenant match its files. Reads them within the transaction, so that no older state replaces a newer one.
pub(crate) fn synchronize(service: &Service, tables: Tables<'_>, name: &str) -> Result<()> {
    match service.tenants.find(name) {
        Ok(tenant) => tasks::synchronize(
            tables,
            &tenant,
            service.tenants_directory().is_some(),
            Time::now(),
        ),
        Err(_) => Ok(()),
    }
}

/// Begins and ends the incidents of failed and missed runs.
pub(crate) fn check_tasks(service: &Service, tables: Tables<'_>, name: &str) -> Result<()> {
    let Some(tenant) = service
        .tenants
        .find(name)
        .ok()
        .filter(|tenant| tenant.problem.is_none())
    else {
        return Ok(());
    };
    let plans = tasks::plan_statuses(tables, &tenant, Time::now(), |_| true)?
        .into_iter()
        .map(|plan| (plan.name, plan.last_run, plan.missed, plan.overdue));
    // Damage has an incident of its own.
    let maintenance = tables
        .all::<Task>("tenant = ? AND name LIKE ':%'", &[&name])?
        .into_iter();
    let maintenance = maintenance.map(|task| {
        (
            task.name,
            task.last_run
                .filter(|run| run.reason != Some(Reason::Damage)),
            task.missed,
            false,
        )
    });
    let findings = plans
        .chain(maintenance)
        .filter_map(|(task, last_run, missed, is_overdue)| {
            let overdue = is_overdue.then(|| {
                Failure::new(
                    "the last good snapshot is older than `max-age`",
                    "run the plan, and check its schedule",
                )
            });
            let (kind, failure) = match last_run.and_then(|run| run.failure) {
                Some(failure) => (Kind::RunFailed, failure),
                None => (
                    Kind::RunMissed,
                    missed.map(|missed| missed.failure).or(overdue)?,
                ),
            };
            Some(Finding {
                kind,
                subject: Some(task),
                failure,
            })
        });
    alerts::update(
        service,
        tables,
        Some(name),
        &[Kind::RunFailed, Kind::RunMissed],
        findings.collect(),
    )
}

fn check_server(service: &Service, tenants: &[Arc<Tenant>]) -> Result<()> {
    let (now, own_home) = (Time::now(), &service.tenants.own_home);
    let homes = tenants.iter().map(|tenant| &tenant.home).chain([own_home]);
    let (free, home) = homes
        .map(|home| (store::free_space(home), home))
        .min()
        .expect("there is the own home");
    let log = logs::check(own_home)
        .err()
        .filter(|_| tenants.iter().all(|tenant| tenant.home != *own_home));
    let mut findings = Vec::from_iter(log.map(|error| Finding {
        kind: Kind::LogConflict,
        subject: None,
        failure: error.failure(),
    }));
    service.database.write(|tables| {
        // The incident ends only well above the limit, so that temporary files cause no series of alerts.
        let was_low = tables
            .count::<Incident>("ended IS NULL AND json ->> 'kind' = 'low_disk_space'", &[])?
            > 0;
        let limit = service.config.min_free_space;
        if free < limit.saturating_add(if was_low { limit / 4 } else { 0 }) {
            let failure = Failure::new(
                format!("the disk of {} has {} MiB left", home.display(), free >> 20),
                "add disk space; `souverain prune` frees that of forgotten snapshots",
            );
            findings.push(Finding {
                kind: Kind::LowDiskSpace,
                subject: None,
                failure,
            });
        }
        tasks::correct_clock(tables, now)?;
        tokens::delete_expired(tables, now)?;
        findings.extend(expiring_tokens(tables, now)?);
        findings.extend(missing_homes(service, tables)?);
        findings.extend(stuck_queue(tables, now)?);
        alerts::update(
            service,
            tables,
            None,
            &[
                Kind::LowDiskSpace,
                Kind::LogConflict,
                Kind::TokenExpires,
                Kind::InvalidSettings,
                Kind::RunMissed,
            ],
            findings,
        )?;
        alerts::clean_up(service, tables, now)
    })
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
    Ok((count > 0).then_some(Finding {
        kind: Kind::RunMissed,
        subject: None,
        failure,
    }))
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
            findings.push(Finding {
                kind: Kind::TokenExpires,
                subject: Some(token.id),
                failure,
            });
        }
    }
    Ok(findings)
}

/// Finds tenants with schedules whose homes have disappeared, as when a disk is not mounted.
fn missing_homes(service: &Service, tables: Tables<'_>) -> Result<Option<Finding>> {
    let mut names: Vec<String> = tables.select(
        "SELECT DISTINCT json_quote(tenant) FROM tasks WHERE due NOT NULL",
        &[],
    )?;
    names.retain(|name| service.tenants.find(name).is_err());
    let hint = "put the homes back, and check `--tenants`; if a home is gone for good, add the tenant again and remove it";
    Ok(names.first().map(|name| Finding {
        kind: Kind::InvalidSettings,
        subject: None,
        failure: Failure::new(
            format!(
                "tenants with schedules but without a home: {}, such as {name}",
                names.len()
            ),
            hint,
        ),
    }))
}
