//! Checks a home whenever its files have changed.

use std::{
    collections::{HashMap, HashSet},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use network::control::SOCKET;

use super::runs;
use crate::{
    Failure, Service, agents,
    alerts::{self, Cause, Finding, Kind},
    copies,
    deliveries::{
        watch::{self, Promises},
        watched,
    },
    error::Result,
    logs, metrics,
    snapshots::{self, StoreSummary},
    tenants::{OWN_TENANT, Stamp, Tenant, stamps},
};

/// Interval for checking an unchanged home, because some problems arise only from the passing of time.
const INTERVAL: Duration = Duration::from_secs(300);
/// Interval for checking a home that has a problem. A repair need not change any watched file.
const PROBLEM_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Homes {
    pub(super) promises: Promises,
    checked: HashMap<String, Checked>,
    /// Path of one home on each device, by device id, for checking the free space.
    disks: HashMap<u64, PathBuf>,
}

/// State of the files of a home at its last check.
struct Checked {
    stamps: Vec<Stamp>,
    /// Stamps of the server's plans. If they change, the home may need new promises.
    promises: Vec<Stamp>,
    agent: Option<Result<(), Failure>>,
    /// Time of the next check, even if nothing changes.
    next: Instant,
}

impl Homes {
    pub(super) fn disks(&self) -> impl Iterator<Item = &Path> {
        self.disks.values().map(PathBuf::as_path)
    }

    /// Drops the cached state of all homes that are not in `tenants`.
    pub(super) fn retain(&mut self, service: &Service, tenants: &[Arc<Tenant>]) {
        let names: HashSet<&str> = tenants.iter().map(|one| one.name.as_str()).collect();
        self.checked.retain(|name, _| names.contains(name.as_str()));
        service.known_homes.retain(|name| names.contains(name));
    }

    /// Checks a home if its files, its agent or the server's plans have changed, or a check is due. Returns
    /// true if its files have changed, or it is gone.
    pub(super) fn check_if_changed(&mut self, service: &Service, tenant: &Tenant) -> bool {
        let files = stamps(&tenant.home, &["head", "log/own", "plans", SOCKET]);
        let mut now = Checked {
            stamps: [&tenant.stamps[..], &files, &copies::stamps(tenant)].concat(),
            promises: self.promises.stamps.clone(),
            agent: agents::outcome(service, tenant),
            next: Instant::now() + watch::interval(tenant, INTERVAL),
        };
        let last = self.checked.get(&tenant.name);
        let are_new = last.is_none_or(|last| last.promises != now.promises);
        let has_changed = last.is_none_or(|last| last.stamps != now.stamps);
        let is_due = last.is_none_or(|last| last.agent != now.agent || last.next <= Instant::now());
        if !(are_new || has_changed || is_due) {
            return false;
        }
        // Reload the tenant, because the scan may have begun minutes ago.
        let Ok(tenant) = &service.tenants.find(&tenant.name) else {
            return true;
        };
        // Only report failures here: a broken log has its own incident, and the next check or run tries again.
        service.report(
            "state a promise",
            self.promises.state(service, tenant, are_new),
        );
        service.report("end a departure", watch::end_departure(service, tenant));
        metrics::remember_home(service, tenant);
        if let Ok(found) = tenant.home.metadata() {
            self.disks.insert(found.dev(), tenant.home.clone());
        }
        let result = (service.database)
            .write(|tables| runs::synchronize(service, tables, &tenant.name))
            .and_then(|()| check(service, tenant, now.agent.clone()));
        if let Some(problems) = service.report("check a home", result) {
            if problems > 0 {
                now.next = now.next.min(Instant::now() + PROBLEM_INTERVAL);
            }
            self.checked.insert(tenant.name.clone(), now);
        }
        has_changed
    }
}

/// Begins and ends the incidents of a home. Returns the number of problems with its store, log, settings and agent.
pub(super) fn check(
    service: &Service,
    tenant: &Tenant,
    agent: Option<Result<(), Failure>>,
) -> Result<usize> {
    let failure = |result: Result<()>| result.err().map(|error| error.failure());
    let is_own = tenant.name == OWN_TENANT;
    let gets_deliveries = tenant.account.id.is_some();
    let unreadable = failure(snapshots::refresh(service, tenant));
    // Reading a store can fail on a full disk. That is not damage, and has its own incident.
    let lacks_space = unreadable.is_some() && runs::full_disk(tenant).is_some();
    let unreadable = unreadable.filter(|_| !lacks_space);
    let mut checks = vec![
        (
            Kind::Damage,
            unreadable.or(damage(service, tenant)?),
            gets_deliveries.then_some(Cause::Damage),
        ),
        (
            Kind::LogConflict,
            failure(logs::check(&tenant.home)),
            (is_own || gets_deliveries).then_some(Cause::Restore),
        ),
        (
            Kind::InvalidSettings,
            tenant.problem.clone(),
            super::groups::damaged_account(tenant),
        ),
    ];
    checks.extend(agent.map(|outcome| (Kind::AgentFailed, outcome.err(), None)));
    let mut kinds = Vec::from_iter(checks.iter().map(|(kind, ..)| *kind));
    let mut findings = Vec::from_iter(checks.into_iter().filter_map(|(kind, failure, cause)| {
        Some(Finding::new(kind, None, failure?).caused_by(cause))
    }));
    let problems = findings.len() + usize::from(lacks_space);
    kinds.push(Kind::CopyFailed);
    findings.extend(copies::findings(service, tenant));
    if is_own {
        kinds.extend([Kind::DeliveryMissed, Kind::DeliverySmaller]);
        findings.extend(watch::failing_subscriptions(&tenant.home));
        findings.extend(watched::findings(&tenant.home));
    }
    // If the account is unreadable, the state of the tickets is unknown, so leave their incident unchanged.
    if tenant.problem.is_none() {
        kinds.push(Kind::TicketReused);
        findings.extend(watch::reused_ticket(tenant));
    }
    service.database.write(|tables| {
        // The tenant may have been removed during the checks.
        if service.tenants.find(&tenant.name).is_ok() {
            alerts::update(service, tables, Some(&tenant.name), &kinds, findings)?;
        }
        runs::check_tasks(service, tables, &tenant.name)
    })?;
    Ok(problems)
}

fn damage(service: &Service, tenant: &Tenant) -> Result<Option<Failure>> {
    let damaged = StoreSummary::of(service.database.read(), tenant)?.damaged;
    Ok(damaged.first().map(|cid| {
        Failure::new(
            format!("damaged snapshots: {}, such as {cid}", damaged.len()),
            format!(
                "pull or import a copy, and run `souverain verify {cid}`; without a copy, `souverain forget {cid}` deletes the snapshot"
            ),
        )
    }))
}
