//! Adds, changes and removes tenants. Each change gets its log entry first.

use std::{
    fs,
    path::{Path, PathBuf},
};

use delivery::{Account, homes, roster::Roster, rounds};
use operations::ErrorCode;
use protocol::log::entry::Action;
use snapshot::home::{Home, InitOptions};
use store::{Disk, backing};
use system::locks::{self, Access};

use crate::{
    ServeError, Service, Time,
    alerts::Incident,
    database::Tables,
    deliveries::{self, leaving},
    error::{Refusal, Result, at},
    jobs::{Job, UNFINISHED},
    service::event,
    stores,
    tenants::{OWN_TENANT, REMOVED, Tenant, TenantSettings, check_name, lock_file},
};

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
    // A new home would hide that the disk with the old one is not mounted.
    if let Some(problem) = service
        .gone_tenant(name)?
        .and_then(|gone| gone.problem.clone())
    {
        return Err(Refusal::Conflict.with(
            format!("there is already a tenant {name}, but {}", problem.error),
            problem.hint.unwrap_or_default(),
        ));
    }
    id.map_or(Ok(()), |id| deliveries::require_free_id(service, name, id))?;
    require_disk(service, directory)?;
    // The server must never see half a home.
    let staging = tempfile::Builder::new()
        .prefix(".new-")
        .tempdir_in(directory)
        .map_err(at(directory))?;
    let home = keys.create_home(&staging.path().join(name))?;
    // In a shared state, a store begins with its first write.
    if backing::of(directory).is_none() {
        stores::create(name, home.path().to_owned())?;
    }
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
    let _visit = backing::visit(&path).map_err(at(&path))?;
    fs::rename(home.path(), &path)
        .and_then(|()| backing::commit(&path))
        .and_then(|()| Disk::default().sync_dir(directory))
        .map_err(at(&path))?;
    let roster = service.roster()?;
    roster.catch_up(&path)?;
    if roster.tenant(name)?.is_some_and(|other| other.path != path) {
        roster.adopt(directory)?;
    }
    let last = service.last_start()?;
    match last.tenants {
        Some(_) => Ok(()),
        None => service.remember_start(last.url, last.addresses),
    }
}

/// Fails if all homes are gone from a directory. A new one would vanish below the disk when that is mounted again.
fn require_disk(service: &Service, directory: &Path) -> Result<()> {
    if backing::of(directory).is_some() || !homes::is_bare(directory) {
        return Ok(());
    }
    let roster = service.roster()?;
    roster.refresh()?;
    if !roster.directories()?.contains(&homes::resolve(directory)) {
        return Ok(());
    }
    Err(Refusal::Conflict.with(
        format!(
            "cannot add a tenant: all homes in {} are gone",
            directory.display()
        ),
        "mount their disk; `souverain status` says how to give them up",
    ))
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
    settings.write(&tenant.home)?;
    Roster::write_through(&tenant.home);
    Ok(())
}

/// Returns the path to which [`remove_tenant`] moves a home. For a home that is gone, that is its old path.
pub fn path_after_removal(tenant: &Tenant) -> Result<PathBuf> {
    if tenant.name == OWN_TENANT {
        return Err(Refusal::Conflict.with(
            "cannot remove the home of the server",
            "remove its plans instead",
        ));
    }
    let _visit = backing::visit(&tenant.home)?;
    leaving::require_no_retrieval_period(tenant)?;
    if !tenant.home.exists() {
        return Ok(tenant.home.clone());
    }
    let path = |second| format!("{REMOVED}/{}-{second}", tenant.name);
    Ok((Time::now().0..)
        .map(|second| tenant.home.with_file_name(path(second)))
        .find(|path| path.symlink_metadata().is_err())
        .expect("the range is endless"))
}

/// Revokes the tokens of a tenant, and moves its home out of the way. Deletes no snapshot and no key.
pub fn remove_tenant(service: &Service, token: Option<&str>, tenant: &Tenant) -> Result<PathBuf> {
    let _lock = lock_file(&service.path("tenants.lock"))?;
    let _visit = backing::visit(&tenant.home)?;
    let target = path_after_removal(tenant)?;
    let roster = service.roster()?;
    // Every command has a shared lock on its home.
    let home = (target != tenant.home).then(|| locks::open_directory(&tenant.home));
    let home = home.transpose().map_err(at(&tenant.home))?;
    let jobs = service
        .database
        .read()
        .count::<Job>(&format!("tenant = ? AND {UNFINISHED}"), &[&tenant.name])?;
    let is_written_elsewhere = backing::of(&tenant.home).map_or(Ok(false), |state| {
        state.is_leased_elsewhere(&tenant.home.join("store.lock"))
    })?;
    if let Some(home) = &home
        && (jobs > 0 || is_written_elsewhere || !locks::is_granted(home, Access::Exclusive))
    {
        let hint = format!(
            "`souverain tenant suspend {}` stops its jobs and its agent",
            tenant.name
        );
        return Err(Refusal::Conflict.with_code(
            ErrorCode::HomeLocked,
            "a job or another command uses the home of the tenant",
            hint,
        ));
    }
    keep_revocations(service, tenant)?;
    delivery::account::Binding::retire_requests(&roster, &tenant.name)?;
    service.record(
        &service.tenants.own_home,
        &[event(Action::TENANT_REMOVE, token, "tenant", &tenant.name)],
    )?;
    if let Some(state) = backing::of(&target).filter(|_| home.is_some()) {
        state
            .move_home(&tenant.home, Some(&target))
            .map_err(at(&target))?;
    } else if home.is_some() {
        let disk = Disk::default();
        disk.create_dir(&target.with_file_name(""))
            .and_then(|()| fs::rename(&tenant.home, &target))
            .map_err(at(&target))?;
        disk.sync_dir(&tenant.home.with_file_name(""))?;
    }
    let known = roster.tenant(&tenant.name)?;
    if known.is_some_and(|known| known.path == tenant.home) {
        roster.remove(&tenant.name)?;
    }
    service
        .database
        .write(|tables| forget_tenant(tables, &tenant.name))?;
    drop(home);
    let _moved = backing::visit(&target)?;
    delivery::rollback::record_removal(&roster, &target, service.session());
    let sealed = rounds::seal_if_any(&roster, service.session());
    service.report(
        "add the removal to the log of rounds",
        sealed.map_err(Into::into),
    );
    Ok(target)
}

fn directory(service: &Service) -> Result<&Path> {
    service.tenants_directory().ok_or_else(|| {
        Refusal::Conflict.with(
            "the server has no directory of tenants",
            "pass `--tenants DIR`, or set `tenants` in serve.toml",
        )
    })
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

/// Keeps a restore of the state database from bringing back the tokens of a removed tenant.
fn keep_revocations(service: &Service, tenant: &Tenant) -> Result<()> {
    if let Some(state) = backing::of(&tenant.home) {
        let valid = "SELECT id FROM tokens WHERE tenant = ? AND expires > ?";
        let tables = service.database.read();
        for id in tables.column::<String>(valid, &[&tenant.name, &crate::Time::now()])? {
            state.keep_revocation(&id)?;
        }
    }
    Ok(())
}

/// Deletes everything that the server knows of a tenant, so that a later one with its name inherits nothing.
fn forget_tenant(tables: Tables<'_>, tenant: &str) -> Result<()> {
    for table in ["tokens", "jobs", "tasks", "stores", "snapshots", "usage"] {
        tables.execute(&format!("DELETE FROM {table} WHERE tenant = ?"), &[&tenant])?;
    }
    // The monitor ends open incidents. No token can have this name as its tenant.
    let rename = |one: &mut serde_json::Value| one["tenant"] = format!("{tenant} (removed)").into();
    tables
        .edit::<Incident>("tenant = ?", &[&tenant], rename)
        .map(drop)
}
