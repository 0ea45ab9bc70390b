//! Adds and removes the holders of a home. The commands of the command line do the work, with the environment of the
//! tenant's jobs: a holder that passes its test also works in them.

mod request;
mod status;

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use holders::copies::{CopyError, Settings};
use operations::ErrorCode;
use snapshot::{disk::durable_file, name::Name};
use store::{Disk, backing};

pub(crate) use self::{request::NewHolder, status::HolderStatus};
use crate::{
    Failure, ServeError, Service,
    error::{Refusal, Result, at},
    process::{self, Process},
    tenants::Tenant,
    time::new_id,
    tokens::Token,
};

/// Holder that `PUT bucket` manages.
const BUCKET: &str = Settings::TENANT_BUCKET;
/// Start of the names of the files with credentials in that directory.
const CREDENTIALS: &str = "credentials-";
/// Number of holders from which a tenant can add no more.
const HOLDERS_MAX: usize = 16;
const COMMAND_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Tests a holder, and adds it or changes its options. Returns warnings. The caller makes one change at a time.
pub(crate) fn set(
    service: &Service,
    token: &Token,
    tenant: &Tenant,
    name: &str,
    new: &NewHolder,
) -> Result<Vec<String>> {
    tenant.require_active()?;
    let name: Name =
        (name.parse()).map_err(|error| Refusal::Invalid.with("the name is invalid", error))?;
    let old = match Settings::find(&tenant.home, &name) {
        Err(CopyError::Unknown(_)) => None,
        found => Some(found?),
    };
    require_changeable(token, tenant, &name, old.is_some())?;
    new.check()?;
    if !token.is_operator() {
        new.check_rights(&service.config, tenant, old.as_ref())?;
        if old.is_none() {
            require_room(service, tenant, &name)?;
        }
    }
    let directory = directory(tenant, &name);
    // A file of its own, so that the earlier credentials keep working if the test fails.
    let file = directory.join(format!("{CREDENTIALS}{}", new_id()));
    let add = || {
        let text = new.credentials_text();
        if let Some(text) = &text {
            let disk = Disk::default();
            disk.create_dir(&directory).map_err(at(&directory))?;
            durable_file::replace(&file, text.as_bytes()).map_err(at(&file))?;
        }
        let arguments = new.arguments(&name, text.map(|_| file.as_path()));
        run(service, token, tenant, &arguments)
    };
    let added = add();
    remove_unused_credentials(tenant, &name);
    backing::commit(&tenant.home)?;
    let warnings = added.map_err(|error| explain(error, token, &file))?;
    if old.is_none() && !token.is_operator() {
        let mark = directory.join(Settings::TENANT_MARK);
        durable_file::replace(&mark, b"").map_err(at(&mark))?;
    }
    Ok(warnings)
}

/// Forgets a holder, with the credentials that the API has stored. Deletes nothing at the holder.
pub(crate) fn remove(service: &Service, token: &Token, tenant: &Tenant, name: &str) -> Result<()> {
    tenant.require_active()?;
    let name = find(tenant, name)?;
    require_changeable(token, tenant, &name, true)?;
    let arguments = ["copy", "remove", "--", name.as_str()].map(str::to_owned);
    run(service, token, tenant, &arguments)?;
    Ok(backing::commit(&tenant.home)?)
}

/// Returns the sorted names of the holders of a tenant.
pub(crate) fn names(tenant: &Tenant) -> Result<Vec<Name>> {
    Ok(Settings::names(&tenant.home)?)
}

pub(crate) fn find(tenant: &Tenant, name: &str) -> Result<Name> {
    let mut names = names(tenant)?.into_iter();
    names.find(|known| known.as_str() == name).ok_or_else(|| {
        Refusal::NotFound.with_code(
            ErrorCode::NoSuchHolder,
            "there is no such holder",
            "GET /api/v1/tenants/NAME/holders lists them",
        )
    })
}

fn directory(tenant: &Tenant, name: &Name) -> PathBuf {
    tenant.home.join("holders").join(name.as_str())
}

fn is_of_tenant(tenant: &Tenant, name: &Name) -> bool {
    Settings::is_of_tenant(&tenant.home, name)
}

fn require_changeable(token: &Token, tenant: &Tenant, name: &Name, exists: bool) -> Result<()> {
    if name.as_str() == BUCKET {
        return Err(Refusal::Conflict.with(
            format!("the name {BUCKET} belongs to the bucket for deliveries"),
            "PUT and DELETE /api/v1/tenants/NAME/bucket change it",
        ));
    }
    match exists && !token.is_operator() && !is_of_tenant(tenant, name) {
        true => Err(of_operator(name)),
        false => Ok(()),
    }
}

/// Fails unless a tenant may add one more holder with this name.
fn require_room(service: &Service, tenant: &Tenant, name: &Name) -> Result<()> {
    // Such a holder would get the copies that the operator means to keep elsewhere.
    let mut plans = tenant.plans.values().filter(|plan| !plan.is_restricted);
    if Settings::names(&service.tenants.own_home)?.contains(name)
        || plans.any(|plan| plan.settings.copy.texts("to").contains(&name.as_str()))
    {
        return Err(of_operator(name));
    }
    match names(tenant)?.len() < HOLDERS_MAX {
        true => Ok(()),
        false => Err(Refusal::Conflict.with(
            format!("the tenant has {HOLDERS_MAX} holders"),
            "remove one of them",
        )),
    }
}

fn of_operator(name: &Name) -> ServeError {
    Refusal::Forbidden.with(
        format!("only the operator may change the holder {name}"),
        "choose another name, or ask the operator",
    )
}

/// Deletes the stored credentials that the settings of a holder do not name. The next change repeats what fails here.
fn remove_unused_credentials(tenant: &Tenant, name: &Name) {
    let directory = directory(tenant, name);
    let used = match Settings::find(&tenant.home, name) {
        Ok(settings) => settings.options.credentials,
        Err(CopyError::Unknown(_)) => None,
        Err(_) => return,
    };
    for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
        let file = entry.file_name();
        let is_used = used.as_deref().and_then(Path::file_name) == Some(&file);
        if !is_used && file.to_string_lossy().starts_with(CREDENTIALS) {
            let _ = fs::remove_file(entry.path());
        }
    }
    // Only an empty directory goes.
    let _ = fs::remove_dir(directory);
}

/// Replaces the parts of an error that mean nothing to a client: the stored file, and for a tenant the options of the command line.
fn explain(error: ServeError, token: &Token, credentials: &Path) -> ServeError {
    let ServeError::Refused(refusal, failure) = error else {
        return error;
    };
    let code = failure.known_code().unwrap_or(refusal.code());
    let Failure { error, hint, .. } = failure;
    let stored = backing::portable_path(credentials).display().to_string();
    let hint = hint.filter(|hint| token.is_operator() && !hint.contains(&stored));
    refusal.with_code(
        code,
        error.replace(&stored, "the request"),
        hint.as_deref().unwrap_or(
            "check the address and the region, and that the key may list, read, write and delete objects",
        ),
    )
}

/// Runs a command in the home of a tenant, and returns its warnings.
fn run(
    service: &Service,
    token: &Token,
    tenant: &Tenant,
    arguments: &[String],
) -> Result<Vec<String>> {
    let id = new_id();
    let mut command = service.command(tenant)?;
    let process = Process(service.path("jobs").join(&id));
    command.arg(format!("--actor={}", token.id));
    process.prepare()?;
    process.start(command, &id, arguments)?;
    let deadline = Instant::now() + COMMAND_TIMEOUT;
    while process.is_running() {
        if Instant::now() > deadline {
            process.kill();
        }
        thread::sleep(POLL_INTERVAL);
    }
    let objects: Vec<_> = process.objects().collect();
    process.remove()?;
    if let Some(failure) = objects.iter().find_map(process::failure) {
        return Err(ServeError::Refused(Refusal::Invalid, failure));
    }
    if !objects.iter().any(|object| object["type"] == "job_done") {
        return Err(Refusal::Unavailable.with(
            "the test of the holder did not end in time",
            "check that the server can reach the holder, and try again",
        ));
    }
    let warnings = objects.iter().filter_map(|one| one["warning"].as_str());
    Ok(warnings.map(str::to_owned).collect())
}
