//! Adds, changes and removes tenants and their plans. Each change gets its log entry first.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use delivery::Account;
use operations::plan::{self, Schedule};
use protocol::log::entry::Action;
use rustix::fs::{FlockOperation, flock};
use snapshot::{
    disk::durable_file,
    home::{Home, InitOptions},
    name::Name,
};
use store::Disk;

use crate::{
    ServeError, Service, Time,
    config::{FILE_SIZE_MAX, read_text},
    database::Tables,
    deliveries::{self, leaving},
    error::{Refusal, Result, at, not_found},
    jobs::{Job, UNFINISHED},
    plans::{self, Plan, PlanSettings},
    service::event,
    stores,
    tenants::{
        OWN_TENANT, REMOVED, Tenant, TenantSettings,
        access::Resources,
        databases::{Databases, Export},
        lock_file,
    },
    tokens::{Scope, Token},
};

/// Maximum number of plans of a tenant. This also limits the labels of metrics.
pub(crate) const PLANS_MAX: usize = 100;

/// Keys of a new tenant.
#[derive(Clone, Debug)]
pub enum Keys {
    /// Recipients, or files with recipients.
    Recipients(Vec<String>),
    /// An identity in the home, with which the operator can decrypt everything.
    Identity,
    /// None, until the tenant subscribes.
    Later,
}

impl Keys {
    fn create_home(self, path: &Path) -> Result<Home> {
        let mut options = InitOptions::default();
        match self {
            Self::Later => return Ok(Home::init_without_keys(path)?),
            Self::Recipients(recipients) => options.recipients_only = recipients,
            Self::Identity => {}
        }
        Ok(Home::init(path, &options)?)
    }
}

/// Creates the home of a tenant. `token` is `None` on the command line.
pub(crate) fn add_tenant(
    service: &Service,
    token: Option<&str>,
    name: &str,
    id: Option<&str>,
    keys: Keys,
    settings: TenantSettings,
) -> Result<()> {
    let directory = directory(service)?;
    check_name(name)?;
    check_settings(service, &settings)?;
    let (path, _lock) = (
        directory.join(name),
        lock_file(&service.path("tenants.lock"))?,
    );
    if path.symlink_metadata().is_ok() || name == OWN_TENANT {
        return Err(Refusal::Conflict.with(
            format!("there is already a tenant {name}"),
            "choose another name",
        ));
    }
    id.map_or(Ok(()), |id| deliveries::require_free_id(service, name, id))?;
    // The server must never see half a home.
    let staging = tempfile::Builder::new()
        .prefix(".new-")
        .tempdir_in(directory)
        .map_err(at(directory))?;
    let home = keys.create_home(&staging.path().join(name))?;
    stores::create(name, home.path().to_owned())?;
    service.record(
        home.path(),
        &[event(Action::CONFIG, token, "settings", &settings)],
    )?;
    settings.write(home.path())?;
    if let Some(id) = id {
        Account::new(&home, service.session())
            .by(token)
            .set_id(id)?;
    }
    service.record(
        &service.tenants.own_home,
        &[event(Action::TENANT_ADD, token, "tenant", &name)],
    )?;
    service.tenants.mark_directory()?;
    // Somebody may have removed an earlier tenant of this name by hand.
    service
        .database
        .write(|tables| forget_tenant(tables, name))?;
    fs::rename(home.path(), &path)
        .and_then(|()| Disk::default().sync_dir(directory))
        .map_err(at(&path))?;
    let last = service.last_start()?;
    match last.tenants {
        Some(_) => Ok(()),
        None => service.remember_start(last.url, last.addresses),
    }
}

/// Replaces the settings of a tenant by the result of `change`, which gets the present ones.
pub(crate) fn set_tenant<E: From<ServeError>>(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    change: impl FnOnce(Result<TenantSettings>) -> Result<TenantSettings, E>,
) -> Result<(), E> {
    let _lock = lock_file(&tenant.home.join("plans.lock"))?;
    let settings = change(TenantSettings::read(&tenant.home))?;
    check_settings(service, &settings)?;
    service.record(
        &tenant.home,
        &[event(Action::CONFIG, token, "settings", &settings)],
    )?;
    Ok(settings.write(&tenant.home)?)
}

/// Returns the path to which [`remove_tenant`] moves a home.
pub fn path_after_removal(service: &Service, tenant: &Tenant) -> Result<PathBuf> {
    if tenant.name == OWN_TENANT {
        return Err(Refusal::Conflict.with(
            "cannot remove the home of the server",
            "remove its plans instead",
        ));
    }
    leaving::require_no_retrieval_period(tenant)?;
    let path = |second| format!("{REMOVED}/{}-{second}", tenant.name);
    let directory = directory(service)?;
    Ok((Time::now().0..)
        .map(|second| directory.join(path(second)))
        .find(|path| !path.exists())
        .expect("the range is endless"))
}

/// Revokes the tokens of a tenant, and moves its home out of the way. Deletes no snapshot and no key.
pub fn remove_tenant(service: &Service, token: Option<&str>, tenant: &Tenant) -> Result<PathBuf> {
    let _lock = lock_file(&service.path("tenants.lock"))?;
    let target = path_after_removal(service, tenant)?;
    // Every command has a shared lock on its home.
    let home = File::open(&tenant.home).map_err(at(&tenant.home))?;
    let jobs = service
        .database
        .read()
        .count::<Job>(&format!("tenant = ? AND {UNFINISHED}"), &[&tenant.name])?;
    if jobs > 0 || flock(&home, FlockOperation::NonBlockingLockExclusive).is_err() {
        let hint = format!(
            "`souverain tenant suspend {}` stops its jobs and its agent",
            tenant.name
        );
        return Err(
            Refusal::Conflict.with("a job or another command uses the home of the tenant", hint)
        );
    }
    service.record(
        &service.tenants.own_home,
        &[event(Action::TENANT_REMOVE, token, "tenant", &tenant.name)],
    )?;
    let disk = Disk::default();
    disk.create_dir(&target.with_file_name(""))
        .and_then(|()| fs::rename(&tenant.home, &target))
        .map_err(at(&target))?;
    disk.sync_dir(directory(service)?)?;
    service
        .database
        .write(|tables| forget_tenant(tables, &tenant.name))?;
    Ok(target)
}

/// Adds, replaces or removes a plan.
pub(crate) fn set_plan(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    name: &str,
    settings: Option<PlanSettings>,
) -> Result<()> {
    tenant.require_active()?;
    // Before the lock, because some schedules take long to check.
    settings
        .iter()
        .try_for_each(|new| check_scopes(caller, new).and_then(|()| check_schedule(caller, new)))?;
    let (path, _lock) = (
        tenant.home.join(plans::FILE),
        lock_file(&tenant.home.join("plans.lock"))?,
    );
    let text = read_text(&path)?;
    let all = plans::parse(&text)?;
    match all.get(name) {
        None if settings.is_none() => return Err(not_found("plan")),
        None if all.len() >= PLANS_MAX => {
            return Err(Refusal::Conflict.with(
                format!("the tenant has {PLANS_MAX} plans"),
                "a plan can have several sources",
            ));
        }
        None => check_name(name)?,
        Some(old) if old.is_restricted => check_scopes(caller, &old.settings)?,
        // Such a plan can select the tenant's rows from a shared database, so even a small change could disclose others.
        Some(_) => caller.require_operator()?,
    }
    let action = if settings.is_some() {
        Action::PLAN_SET
    } else {
        Action::PLAN_REMOVE
    };
    let entry = event(
        action,
        Some(&caller.id),
        "plan",
        &(name, settings.clone().map(without_commands)),
    );
    let plan = settings
        .map(|settings| authorize(service, caller, tenant, all.get(name), settings))
        .transpose()?;
    let text = plans::edit(&text, name, plan.as_ref(), tenant.has_identity)?;
    if text.len() > FILE_SIZE_MAX {
        return Err(Refusal::Conflict.with(
            "the plans of the tenant are larger than 1 MiB",
            "use fewer patterns",
        ));
    }
    if plan.is_some() {
        plan::parse(&text).map_err(|error| ServeError::Refused(Refusal::Invalid, error.into()))?;
    }
    service.record(&tenant.home, &[entry])?;
    // The file can be a link into a repository of settings.
    durable_file::replace(
        path.canonicalize().as_ref().unwrap_or(&path),
        text.as_bytes(),
    )
    .map_err(at(&path))
}

fn authorize(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    old: Option<&Plan>,
    mut settings: PlanSettings,
) -> Result<Plan> {
    if settings.sources.is_empty() {
        return Err(Refusal::Invalid.with(
            "the plan has no sources",
            "name a directory or a database in `sources`",
        ));
    }
    let resources = Resources::of_plan(&settings);
    resources.check_syntax()?;
    let access = service.tenants.check_access(tenant, &resources);
    let is_restricted = access.is_ok() && old.is_none_or(|old| old.is_restricted);
    if !caller.is_operator() {
        access?;
        for (_, options) in settings.stages() {
            options.require_all_for_tenants()?;
            // An empty value would remove a setting of the operator.
            options.retain_common();
        }
    }
    let (new, old) = (
        Export::of_plan(&settings),
        old.map(|old| Export::of_plan(&old.settings)),
    );
    Databases::of(&service.tenants)?.admit(caller.asker(), tenant, &new, old.as_ref())?;
    Ok(Plan {
        settings,
        is_restricted,
    })
}

/// Fails if a plan does more than the caller may.
fn check_scopes(caller: &Token, plan: &PlanSettings) -> Result<()> {
    let needs = [
        (Scope::Run, plan.schedule.is_some()),
        (Scope::Share, plan.agent),
        (Scope::Pin, plan.pin.has_one_for_tenants()),
        // A tag puts snapshots under the rules of the plan with that name.
        (
            Scope::Forget,
            plan.forget.has_one_for_tenants() || plan.export.is_set("tag"),
        ),
    ];
    needs
        .into_iter()
        .filter(|(_, is_needed)| *is_needed)
        .try_for_each(|(scope, _)| caller.require(scope))
}

fn check_schedule(caller: &Token, plan: &PlanSettings) -> Result<()> {
    match &plan.schedule {
        Some(cron)
            if Schedule::new(cron, plan.time_zone.as_deref())?.has_seconds
                && !caller.is_operator() =>
        {
            Err(Refusal::Forbidden.with(
                "only the operator may schedule by the second",
                "write five fields, such as `15 3 * * *`",
            ))
        }
        _ => Ok(()),
    }
}

/// Replaces the operator's commands by their hashes, because the tenant can read its log.
fn without_commands(plan: PlanSettings) -> PlanSettings {
    let hash = |command: String| format!("blake3:{}", blake3::hash(command.as_bytes()));
    PlanSettings {
        before: plan.before.map(hash),
        after: plan.after.map(hash),
        ..plan
    }
}

fn directory(service: &Service) -> Result<&Path> {
    service.tenants_directory().ok_or_else(|| {
        Refusal::Conflict.with(
            "the server has no directory of tenants",
            "pass `--tenants DIR`, or set `tenants` in serve.toml",
        )
    })
}

fn check_name(name: &str) -> Result<()> {
    name.parse::<Name>()
        .map(drop)
        .map_err(|error| Refusal::Invalid.with("the name is invalid", error))
}

fn check_settings(service: &Service, settings: &TenantSettings) -> Result<()> {
    settings.check()?;
    let overlaps = |root: &&String| {
        Path::new(root)
            .canonicalize()
            .is_ok_and(|root| service.tenants.overlaps_homes(&root))
    };
    match settings.roots.iter().find(overlaps) {
        Some(root) => Err(Refusal::Invalid.with(
            format!("the root {root} contains a home, or is in one"),
            "choose a directory with only the data of the tenant",
        )),
        None => Ok(()),
    }
}

/// Deletes everything that the server knows of a tenant, so that a later one with its name inherits nothing.
fn forget_tenant(tables: Tables<'_>, tenant: &str) -> Result<()> {
    for table in ["tokens", "jobs", "tasks", "stores", "snapshots", "usage"] {
        tables.execute(&format!("DELETE FROM {table} WHERE tenant = ?"), &[&tenant])?;
    }
    // The monitor ends open incidents. No token can have this name as its tenant.
    tables.execute("UPDATE incidents SET json = json_set(json, '$.tenant', tenant || ' (removed)') WHERE tenant = ?", &[&tenant])
}
