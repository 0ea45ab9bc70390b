//! Watches the server, the homes and the roster for changes and problems.

pub(crate) mod agent;
mod checks;
mod groups;
mod homes;
mod roster;
mod runs;
mod server;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};

use crossbeam_channel::{Receiver, RecvTimeoutError};

pub(crate) use self::runs::{apply_change, check_tasks, synchronize};
use self::{homes::Homes, roster::RosterCheck};
use crate::{
    Failure, Service, agents,
    continuous::{self, ContinuousRuns},
    error::{Result, ServeError},
    subjects,
    tenants::{OWN_TENANT, Tenant},
};

/// Interval for checking the disks, the agents and the own home.
const TICK: Duration = Duration::from_secs(3);
/// Time that each tenant adds to the interval of scans, so that an idle server does as much work for any number of tenants.
const SCAN_INTERVAL_PER_TENANT: Duration = Duration::from_millis(10);
/// Interval for the checks of the server that depend on time, such as the expiry of tokens.
const SERVER_INTERVAL: Duration = Duration::from_secs(60);
/// Interval for checking the roster of a shared state while no home changes.
const IDLE_ROSTER_INTERVAL: Duration = Duration::from_secs(12);
/// Number of tenants in a shared state from which a scan waits for the end of a round, which changes each home anyway.
const PAUSE_TENANTS_MIN: usize = 100;
/// Time for which one scan can wait, and the time that each tenant adds to that.
const PAUSE_MAX: Duration = Duration::from_secs(10 * 60);
const PAUSE_PER_TENANT: Duration = Duration::from_millis(200);

/// Watches, if this server leads, until the sender of `stop` is dropped. Then stops the agents and the continuous runs.
pub(crate) fn run(service: &Service, stop: &Receiver<()>) {
    let mut monitor = Monitor::default();
    loop {
        let deadline = Instant::now() + TICK;
        if service.is_leading() {
            monitor.tick(service, deadline);
        } else {
            // The next leader must know the plans that have ended.
            monitor.homes.promises.refresh(service);
        }
        if stop.recv_deadline(deadline) == Err(RecvTimeoutError::Disconnected) {
            service.leadership.resign();
            agents::supervise(service, &[]);
            return monitor.continuous.stop();
        }
    }
}

/// Returns the failure that a check has found.
///
/// An outage or a failure of the server's database is none, and does not show that there is none.
fn problem(checked: Result<()>) -> Result<Option<Failure>> {
    match checked {
        Err(error) if error.is_outage() || matches!(error, ServeError::Database(_)) => Err(error),
        checked => Ok(checked.err().map(|error| error.failure())),
    }
}

/// A *scan* looks at each home, and then at the roster. It can take several ticks.
#[derive(Default)]
struct Monitor {
    homes: Homes,
    roster: RosterCheck,
    /// Tenants that the present scan has not reached.
    waiting: VecDeque<Arc<Tenant>>,
    with_agents: Vec<Arc<Tenant>>,
    continuous: ContinuousRuns,
    /// Hosted tenants that have a plan with `every`, by name.
    with_intervals: BTreeMap<String, Arc<Tenant>>,
    /// Time at which the present scan first waited for a round.
    paused_since: Option<Instant>,
    tenant_count: usize,
    next_scan: Option<Instant>,
    next_server_check: Option<Instant>,
    next_roster_check: Option<Instant>,
}

impl Monitor {
    fn tick(&mut self, service: &Service, deadline: Instant) {
        let now = Instant::now();
        let begins = self.waiting.is_empty() && self.next_scan <= Some(now);
        let is_scanning = begins || !self.waiting.is_empty();
        if begins
            && service
                .report("list the tenants", self.begin_scan(service))
                .is_none()
        {
            return;
        }
        agents::supervise(service, &self.with_agents);
        self.check_disks(service, false);
        if self.next_server_check <= Some(now) {
            let checked = service.report("check the server", server::check(service));
            self.next_server_check = checked.map(|()| now + SERVER_INTERVAL);
            service.report(
                "delete expired downloads",
                subjects::case::clean_up(service),
            );
            service.report("forget removed homes", service.tenants.clean_up());
            service.report(
                "delete abandoned downloads",
                crate::portal::shared_transfers::clean_up(service),
            );
            service.report("reserve disk space", service.database.reserve_space());
        }
        self.homes.promises.refresh(service);
        let mut is_paused = false;
        if let Ok(own) = service.tenants.find(OWN_TENANT) {
            is_paused = is_scanning && self.waits_for_round(service, &own);
            if is_paused {
                let names = self.with_intervals.keys().cloned().collect();
                service.report("list the tenants", self.reload_all(service, names));
            }
            if self.homes.check_if_changed(service, &own) {
                self.next_roster_check = None;
            }
            let mut tenants = vec![own];
            tenants.extend(self.with_intervals.values().cloned());
            self.continuous.supervise(service, &tenants);
        }
        while !is_paused && let Some(listed) = self.waiting.pop_front() {
            let tenant = if service.database.is_shared() {
                service
                    .report("check a home", self.reload(service, &listed.name))
                    .flatten()
            } else {
                Some(listed)
            };
            self.roster.is_stale |=
                tenant.is_none_or(|tenant| self.homes.check_if_changed(service, &tenant));
            if Instant::now() >= deadline {
                break;
            }
        }
        let is_due = self.roster.is_stale || self.next_roster_check <= Some(now);
        // The alert about a shared round must not wait until the scan has fetched each home.
        let follows_round = is_paused || (self.paused_since.is_some() && self.roster.is_waiting());
        if is_scanning && (self.waiting.is_empty() || follows_round) && is_due {
            let checked = service.report("check the roster", self.roster.run(service));
            let may_rest =
                service.database.is_shared() && checked.is_some() && !self.roster.is_waiting();
            self.next_roster_check = may_rest.then(|| now + IDLE_ROSTER_INTERVAL);
            // Deliveries that a full disk has failed must join its incident before it ends, or they get a second alert.
            self.check_disks(service, !self.roster.is_waiting());
        }
    }

    fn waits_for_round(&mut self, service: &Service, own: &Tenant) -> bool {
        let limit = PAUSE_MAX + PAUSE_PER_TENANT * self.tenant_count.try_into().unwrap_or(u32::MAX);
        service.database.is_shared()
            && self.tenant_count >= PAUSE_TENANTS_MIN
            && runs::is_in_round(own)
            && self.paused_since.get_or_insert_with(Instant::now).elapsed() < limit
    }

    /// Returns the present state of a tenant in a shared state, and notes whether it has a plan with `every`.
    fn reload(&mut self, service: &Service, name: &str) -> Result<Option<Arc<Tenant>>> {
        let tenant = service.tenants.peek(name)?;
        match tenant
            .as_ref()
            .filter(|one| continuous::plans(one).next().is_some())
        {
            Some(tenant) => self.with_intervals.insert(name.to_owned(), tenant.clone()),
            None => self.with_intervals.remove(name),
        };
        Ok(tenant)
    }

    fn reload_all(&mut self, service: &Service, names: BTreeSet<String>) -> Result<()> {
        names
            .into_iter()
            .try_for_each(|name| self.reload(service, &name).map(drop))
    }

    fn check_disks(&self, service: &Service, may_end: bool) {
        let disks = Vec::from_iter(self.homes.disks().chain(service.tenants_directory()));
        service.report(
            "check the disks",
            server::check_disks(service, &disks, may_end),
        );
    }

    fn begin_scan(&mut self, service: &Service) -> Result<()> {
        let tenants = match service.tenants.last_known() {
            Err(error) if error.is_outage() => return Err(error),
            // Without the disk of the tenants, all other checks must go on.
            listed => service.report("list the tenants", listed),
        };
        let tenants = tenants.unwrap_or_else(|| Vec::from_iter(service.tenants.find(OWN_TENANT)));
        if tenants.len() != self.tenant_count {
            self.tenant_count = tenants.len();
            self.next_server_check = None;
            self.roster.is_stale = true;
        }
        self.homes.retain(service, &tenants)?;
        let interval = SCAN_INTERVAL_PER_TENANT * tenants.len().try_into().unwrap_or(u32::MAX);
        self.next_scan = Some(Instant::now() + interval);
        let with_agents = tenants.iter().filter(|tenant| agents::is_wanted(tenant));
        self.with_agents = with_agents.cloned().collect();
        self.paused_since = None;
        self.waiting = tenants.into();
        self.waiting.retain(|tenant| tenant.name != OWN_TENANT);
        let with_intervals = self
            .waiting
            .iter()
            .filter(|tenant| continuous::plans(tenant).next().is_some());
        if service.database.is_shared() {
            let listed = with_intervals.map(|tenant| &tenant.name);
            let names = listed.chain(self.with_intervals.keys()).cloned().collect();
            return self.reload_all(service, names);
        }
        self.with_intervals = with_intervals
            .map(|tenant| (tenant.name.clone(), tenant.clone()))
            .collect();
        Ok(())
    }
}
