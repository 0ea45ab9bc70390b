//! Checks a home whenever its files have changed.

use std::{
    collections::{HashMap, HashSet},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use network::control::SOCKET;
use system::Status;

use super::{
    checks::{Check, Checks},
    problem, runs,
};
use crate::{
    Failure, Service, Time, agents,
    alerts::{self, Cause, Finding, Kind},
    copies,
    deliveries::{
        watch::{self, Promises},
        watched,
    },
    error::Result,
    logs, metrics,
    snapshots::{self, StoreSummary},
    tenants::{OWN_TENANT, Stamp, Tenant, if_found, stamps},
};

/// Interval for checking an unchanged home, because some problems arise only from the passing of time.
const INTERVAL: Duration = Duration::from_secs(300);
/// Interval for checking a home that has a problem. A repair need not change any watched file.
const PROBLEM_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Homes {
    pub(super) promises: Promises,
    checked: HashMap<String, Checked>,
    /// Takes the place of `checked` for the hosted homes of a shared state.
    shared: Checks,
    /// Time of the next look at the age of the snapshots in such a home.
    next_ages: HashMap<String, Instant>,
    /// Path of one home on each device, by device id, for checking the free space.
    disks: HashMap<u64, PathBuf>,
}

/// State of the files of a home at its last check.
struct Checked {
    revision: Option<u64>,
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
    pub(super) fn retain(&mut self, service: &Service, tenants: &[Arc<Tenant>]) -> Result<()> {
        let names: HashSet<&str> = tenants.iter().map(|one| one.name.as_str()).collect();
        self.checked.retain(|name, _| names.contains(name.as_str()));
        service.known_homes.retain(|name| names.contains(name));
        if service.database.is_shared() {
            self.next_ages
                .retain(|name, _| names.contains(name.as_str()));
            self.shared.retain(&service.database, &names)?;
        }
        Ok(())
    }

    /// Checks a home if its files, its agent or the server's plans have changed, or a check is due. Returns
    /// true if its files have changed, or it is gone.
    pub(super) fn check_if_changed(&mut self, service: &Service, tenant: &Tenant) -> bool {
        if tenant.revision.is_some() && tenant.name != OWN_TENANT {
            return service
                .report("check a home", self.check_shared(service, tenant))
                .unwrap_or(true);
        }
        let files = stamps(
            &tenant.home,
            &[
                store::Store::head_name(&tenant.home),
                "log/own",
                "plans",
                SOCKET,
            ],
        );
        let mut now = Checked {
            revision: tenant.revision,
            stamps: [&tenant.stamps[..], &files, &copies::stamps(tenant)].concat(),
            promises: self.promises.stamps.clone(),
            agent: agents::outcome(service, tenant),
            next: Instant::now() + watch::interval(tenant, INTERVAL),
        };
        let last = self.checked.get(&tenant.name);
        let are_new = last.is_none_or(|last| last.promises != now.promises);
        let has_changed =
            last.is_none_or(|last| last.stamps != now.stamps || last.revision != now.revision);
        let is_due = last.is_none_or(|last| last.agent != now.agent || last.next <= Instant::now());
        if !(are_new || has_changed || is_due) {
            return false;
        }
        // Reload the tenant, because the scan may have begun minutes ago.
        let Ok(tenant) = &service.tenants.find(&tenant.name) else {
            return true;
        };
        self.sign(service, tenant, are_new);
        metrics::remember_home(service, tenant);
        if let Ok(found) = Status::of(&tenant.home) {
            self.disks.insert(found.device, tenant.home.clone());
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

    /// Checks a hosted home of a shared state, unless any server has done so at this revision. Returns true after a visit.
    fn check_shared(&mut self, service: &Service, listed: &Tenant) -> Result<bool> {
        let promises = self.promises.fingerprint();
        let last = self
            .shared
            .get(&listed.name)
            .filter(|last| last.promises == promises);
        let are_new = last.is_none();
        if last
            .is_some_and(|last| Some(last.revision) >= listed.revision && last.next > Time::now())
        {
            return self.check_ages(service, listed).map(|()| false);
        }
        let _visit = match listed.visit() {
            Err(error) if !error.is_outage() => {
                let finding = Finding::new(Kind::InvalidSettings, None, error.failure());
                let findings = vec![finding.caused_by(Some(Cause::Accounts))];
                service.database.write(|tables| {
                    alerts::update(
                        service,
                        tables,
                        Some(&listed.name),
                        &[Kind::InvalidSettings],
                        findings,
                    )
                })?;
                return Ok(true);
            }
            visit => visit?,
        };
        let newest = service.tenants.peek(&listed.name)?;
        // The checked files must be at least as new as the recorded revision.
        store::backing::refresh()?;
        let Some(tenant) = &if_found(service.tenants.find(&listed.name))? else {
            return Ok(true);
        };
        let has_signed = self.sign(service, tenant, are_new);
        (service.database).write(|tables| runs::synchronize(service, tables, &tenant.name))?;
        let problems = check(service, tenant, agents::outcome(service, tenant))?;
        let mut interval = watch::interval(tenant, watch::LONG_INTERVAL);
        if problems > 0 || !has_signed {
            interval = interval.min(PROBLEM_INTERVAL);
        }
        let check = Check {
            tenant: tenant.name.clone(),
            revision: newest.and_then(|newest| newest.revision).unwrap_or(0),
            promises,
            next: Time::now() + interval.as_secs().cast_signed(),
        };
        self.shared.put(&service.database, check).map(|()| true)
    }

    /// Finds the plans of an unchanged home that have become overdue. Needs no visit.
    fn check_ages(&mut self, service: &Service, tenant: &Tenant) -> Result<()> {
        let now = Instant::now();
        if tenant
            .plans
            .values()
            .any(|plan| plan.settings.max_age.is_some())
            && self.next_ages.get(&tenant.name) <= Some(&now)
        {
            (service.database).write(|tables| runs::check_tasks(service, tables, &tenant.name))?;
            self.next_ages.insert(tenant.name.clone(), now + INTERVAL);
        }
        Ok(())
    }

    /// States promises, and ends a departure. Returns false after a failure.
    fn sign(&self, service: &Service, tenant: &Arc<Tenant>, are_new: bool) -> bool {
        // Only report failures here: a broken log has its own incident, and the next check or run tries again.
        let stated = service.report(
            "state a promise",
            self.promises.state(service, tenant, are_new),
        );
        let ended = service.report("end a departure", watch::end_departure(service, tenant));
        stated.and(ended).is_some()
    }
}

/// Begins and ends the incidents of a home. Returns the number of problems with its store, log, settings and agent.
pub(super) fn check(
    service: &Service,
    tenant: &Tenant,
    agent: Option<Result<(), Failure>>,
) -> Result<usize> {
    let is_own = tenant.name == OWN_TENANT;
    let gets_deliveries = tenant.account.id.is_some();
    let read = service.report(
        "read the snapshots",
        problem(snapshots::refresh(service, tenant)),
    );
    let is_outage = read.is_none();
    let unreadable = read.flatten();
    // Reading a store can fail on a full disk. That is not damage, and has its own incident.
    let lacks_space =
        unreadable.is_some() && store::free_space(&tenant.home) < runs::FULL_DISK_BYTES;
    let unreadable = unreadable.filter(|_| !lacks_space);
    if unreadable.is_some() && gets_deliveries {
        // `status` and the rounds read only the roster.
        delivery::roster::report_if_unreadable(&tenant.home);
    }
    let mut checks = vec![
        (
            Kind::Damage,
            unreadable.or(damage(service, tenant)?),
            gets_deliveries.then_some(Cause::Damage),
        ),
        (
            Kind::LogConflict,
            problem(logs::check(&tenant.home))?,
            (is_own || gets_deliveries).then_some(Cause::Restore),
        ),
        (
            Kind::InvalidSettings,
            tenant.problem.clone(),
            super::groups::damaged_account(tenant),
        ),
    ];
    checks.retain(|(kind, ..)| *kind != Kind::Damage || !is_outage);
    checks.extend(agent.map(|outcome| (Kind::AgentFailed, outcome.err(), None)));
    let mut kinds = Vec::from_iter(checks.iter().map(|(kind, ..)| *kind));
    let mut findings = Vec::from_iter(checks.into_iter().filter_map(|(kind, failure, cause)| {
        Some(Finding::new(kind, None, failure?).caused_by(cause))
    }));
    let problems = findings.len() + usize::from(lacks_space || is_outage);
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
        if runs::current(service, &tenant.name)?.is_some() {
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
