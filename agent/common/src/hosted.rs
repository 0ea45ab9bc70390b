//! Extends a command in the home of a server to the homes of its tenants.

use std::{
    collections::{BTreeMap, HashSet},
    path::{Path, PathBuf},
};

use delivery::roster::{Cause, Failure, Group, Overview, Roster, Severity, Tenant, TenantStatus};
use serde::Serialize;
use snapshot::clock;
use system::Status;

use crate::{
    Error, Session, Silent, Warning,
    text::tenants,
    workers::{self, Lane},
};

/// Maximum number of tenants that a message names.
const NAMES_MAX: usize = 10;

/// Tenants of a server, as its roster has them.
pub struct Hosted {
    pub(crate) roster: Roster,
    pub overview: Overview,
}

/// Parts of a hosted home that some work relies on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    Blocks,
    /// The log, which must not be rolled back.
    Log,
    /// The log and the holders.
    Holders,
}

/// Directory with the homes of tenants.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct TenantDisk {
    pub directory: String,
    /// `None` if the directory is gone.
    pub free_bytes: Option<u64>,
    /// True if the home of the server is on the same file system.
    pub shared: bool,
}

/// Errors by the names of their tenants.
#[derive(Default)]
pub(crate) struct Failures(BTreeMap<String, Error>);

impl Hosted {
    /// Returns `None` for a home without tenants.
    pub fn find(home: &Path) -> Result<Option<Self>, Error> {
        let Some(roster) = Roster::current(home)? else {
            return Ok(None);
        };
        // A view must also work on a full disk.
        if let Err(error) = delivery::rounds::recall_short_promises(&roster) {
            tracing::info!(%error, "cannot recall the short promises");
        }
        let overview = roster.overview(clock::now_ms())?;
        let is_empty = overview.tenants.is_empty() && overview.groups.is_empty();
        Ok((!is_empty).then_some(Self { roster, overview }))
    }

    pub fn failing(&self, plan: &str) -> impl Iterator<Item = &TenantStatus> {
        self.overview.failing(plan, clock::now_ms())
    }

    /// Returns the groups of failures that affect any of `plans`, or all groups if `plans` is empty.
    pub fn groups(&self, plans: &[String]) -> Vec<&Group> {
        let failing = plans.iter().flat_map(|plan| self.failing(plan));
        let failing: HashSet<_> = failing.map(|status| &status.tenant.name).collect();
        let groups = self.overview.groups.iter().filter(|group| {
            plans.is_empty()
                || group.plan.as_ref().is_none_or(|plan| plans.contains(plan))
                || group.tenants.iter().any(|name| failing.contains(name))
        });
        groups.collect()
    }

    pub fn tenants(&self) -> impl Iterator<Item = &Tenant> {
        self.overview.tenants.iter().map(|status| &status.tenant)
    }

    /// Fails if tenants are lost whose names the roster does not know.
    pub(crate) fn require_known(&self) -> Result<(), Error> {
        let mut groups = self.overview.groups.iter();
        match groups.find(|group| group.tenants.is_empty() && group.severity == Severity::Problem) {
            Some(group) => Err(Error::failed(&group.text).with_hint(&group.hint)),
            None => Ok(()),
        }
    }

    pub fn disks(&self) -> Result<Vec<TenantDisk>, Error> {
        let device = |path: &Path| Status::of(path).ok().map(|file| file.device);
        let disk = |path: PathBuf| TenantDisk {
            directory: path.display().to_string(),
            free_bytes: path.is_dir().then(|| store::free_space(&path)),
            shared: device(&path) == device(self.roster.home()),
        };
        Ok(self.roster.directories()?.into_iter().map(disk).collect())
    }

    /// Calls `work` in the homes of several tenants at once, and `on_result` on this thread. Gives each kind of warning once.
    pub(crate) fn visit<T: Send>(
        &self,
        session: &Session,
        needs: Needs,
        work: impl Fn(&Session, &Tenant) -> Result<T, Error> + Sync,
        mut on_result: impl FnMut(&Tenant, Result<T, Error>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let lane = match needs {
            Needs::Holders => Lane::Remote,
            Needs::Blocks | Needs::Log => Lane::Local,
        };
        let mut warnings: BTreeMap<&str, BTreeMap<&str, Warning>> = BTreeMap::new();
        workers::run(
            session,
            self.tenants().map(|tenant| (lane, (tenant, None))),
            |worker, (tenant, outcome)| {
                let session = worker.open(&tenant.path, Silent);
                *outcome = Some(session.reporter.holding_warnings(|| {
                    needs.check(tenant)?;
                    session.logged(|| work(&session, tenant))
                }));
                None
            },
            |(tenant, outcome)| {
                let (result, held) = outcome.expect("the step has run");
                for warning in held {
                    let of_code = warnings.entry(warning.code).or_default();
                    of_code.entry(&tenant.name).or_insert(warning);
                }
                on_result(tenant, result)
            },
        )?;
        session.stop_if_interrupted()?;
        warnings.values().try_for_each(|all| warn(session, all))
    }
}

impl Needs {
    pub fn check(self, tenant: &Tenant) -> Result<(), Error> {
        let matters = |failure: &Failure| {
            tenant.defect.is_some() || (self != Self::Blocks && failure.cause == Cause::Rollback)
        };
        let Some(failure) = tenant.obstacle().filter(matters) else {
            return Ok(());
        };
        Err(failure
            .hint
            .iter()
            .fold(Error::failed(&failure.text), Error::with_hint))
    }
}

impl Failures {
    pub(crate) fn add(&mut self, tenant: &str, error: Error) {
        self.0.entry(tenant.to_owned()).or_insert(error);
    }

    /// Returns one error for all, whose message begins with `start`. Damage decides its exit code and hint.
    pub(crate) fn into_result(self, start: &str) -> Result<(), Error> {
        let Some((name, error)) = self
            .0
            .iter()
            .min_by_key(|(_, error)| !error.is_unverified())
        else {
            return Ok(());
        };
        let all = list(self.0.keys().map(String::as_str));
        let example = match self.0.len() {
            1 => String::new(),
            _ => format!("; for example {name}"),
        };
        Err(error.clone().within(format!("{start} {all}{example}")))
    }
}

fn warn(session: &Session, by_tenant: &BTreeMap<&str, Warning>) -> Result<(), Error> {
    let Some((name, warning)) = by_tenant.first_key_value() else {
        return Ok(());
    };
    let mut text = format!("tenant {name}: {}", warning.text);
    if by_tenant.len() > 1 {
        text += &format!("; likewise for {}", list(by_tenant.keys().copied().skip(1)));
    }
    // The error of a job repeats its first warning, also for tokens that may see no tenant.
    if session.is_job() {
        text = format!("{}: {}", tenants(by_tenant.len()), warning.code);
    }
    let code = warning.code;
    if warning.is_serious {
        session.warn(code, text)
    } else {
        session.caution(code, text)
    }
}

/// Returns a text such as `2 tenants (acme, birch)`.
fn list<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    let count = names.len();
    let shown = names
        .take(NAMES_MAX)
        .chain((count > NAMES_MAX).then_some("…"));
    format!("{} ({})", tenants(count), Vec::from_iter(shown).join(", "))
}
