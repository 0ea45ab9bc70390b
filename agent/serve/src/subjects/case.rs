//! Files in `serve/requests` that keep what the record of a job must not have.
//!
//! `JOB.person` has the name of the person until the job ends, encrypted with a key of the node. `JOB.json` has the rest, and stays
//! until the link of an export expires.

use std::{fs, io, path::PathBuf, sync::Arc};

use operations::subject::{Who, download};
use serde::{Deserialize, Serialize};
use snapshot::{disk::durable_file, home::Home};
use store::{Disk, backing};
use uuid::Uuid;
use zeroize::Zeroizing;

use crate::{
    Service, Time,
    error::{Refusal, Result, at},
    jobs::{Job, person::PersonLanguage},
    secrets::Place,
    tenants::Tenant,
};

const DIRECTORY: &str = "requests";
/// Multiple of which the size of an encrypted name is, in bytes.
const PADDING: usize = 512;
/// Seconds after which files without a job are those of a killed server.
const ORPHAN_AGE: i64 = 10 * 60;

/// Facts about the request of one job.
#[derive(Serialize, Deserialize)]
pub(crate) struct Case {
    /// Tenant in whose home the job runs.
    pub(crate) home: String,
    pub(super) created: Time,
    /// Number of the request that was registered for this job.
    pub(super) registered: Option<u64>,
    pub(crate) link: Option<Link>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Link {
    /// Public part of the key in the link.
    pub(crate) recipient: String,
    pub(crate) expires: Time,
    pub(crate) language: Option<PersonLanguage>,
    /// The key, encrypted with the secret of the token, if the request can be repeated.
    pub(super) sealed_key: Option<Vec<u8>>,
}

impl Case {
    pub(crate) fn read(service: &Service, job: Uuid) -> Result<Option<Self>> {
        let path = path(service, job, "json");
        match fs::read(&path) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read
                .and_then(|json| Ok(serde_json::from_slice(&json)?))
                .map_err(at(&path)),
        }
    }

    /// Returns the tenant in whose home the job runs, unless it was removed.
    pub(crate) fn tenant(&self, service: &Service) -> Result<Option<Arc<Tenant>>> {
        match service.tenants.find_or_own(&self.home) {
            Err(crate::ServeError::Refused(Refusal::NotFound, _)) => Ok(None),
            found => found.map(Some),
        }
    }

    pub(super) fn write(&self, service: &Service, job: Uuid, who: &Who) -> Result<()> {
        let mut name = Zeroizing::new(serde_json::to_vec(who).expect("plain structures serialize"));
        let size = name.len().next_multiple_of(PADDING);
        name.resize(size, b' ');
        let name = Place::Job(job).seal(&*node_secret(service)?, &name);
        let json = serde_json::to_vec(self).expect("plain structures serialize");
        let directory = service.path(DIRECTORY);
        // First the file by which `clean_up` finds the other one.
        (Disk::default().create_dir(&directory))
            .and_then(|()| durable_file::replace(&path(service, job, "json"), &json))
            .and_then(|()| durable_file::replace(&path(service, job, "person"), &name))
            .map_err(at(&directory))
    }
}

pub(super) fn person(service: &Service, job: Uuid) -> Result<Who> {
    let encrypted = fs::read(path(service, job, "person")).unwrap_or_default();
    let name = Place::Job(job).open(&*node_secret(service)?, &encrypted);
    name.and_then(|name| serde_json::from_slice(&name).ok())
        .ok_or_else(lost)
}

pub(super) fn lost() -> crate::ServeError {
    Refusal::Conflict.with(
        "the server no longer knows the person of this job",
        "send the request again; a request for an erasure stays open until then",
    )
}

/// Deletes what an ended job no longer needs: the name, and a download that it has not finished.
pub(crate) fn settle(service: &Service, job: &Job) -> Result<()> {
    match job.id.parse() {
        Ok(id) if job.request.coverage().is_some() && job.finished.is_some() => {
            delete_unneeded(service, id, job.has_result())
        }
        _ => Ok(()),
    }
}

/// Deletes expired downloads, and the files that killed servers and removed tenants have left.
pub(crate) fn clean_up(service: &Service) -> Result<()> {
    let entries = fs::read_dir(service.path(DIRECTORY))
        .into_iter()
        .flatten()
        .flatten();
    let ids = entries.filter_map(|entry| {
        entry
            .file_name()
            .to_str()?
            .strip_suffix(".json")?
            .parse()
            .ok()
    });
    // One damaged file must not keep the others.
    let results: Vec<_> = ids.map(|id| clean_up_one(service, id)).collect();
    results.into_iter().collect()
}

pub(crate) fn clean_up_one(service: &Service, id: Uuid) -> Result<()> {
    let is_old = |case: Case| {
        Time::now() - case.created > ORPHAN_AGE
            || case.link.is_some_and(|link| link.expires <= Time::now())
    };
    match service
        .database
        .read()
        .first::<Job>("id = ?", &[&id.to_string()])?
    {
        Some(job) => settle(service, &job),
        // The server keeps only the last jobs, and a download can outlive its job.
        None if Case::read(service, id)?.is_some_and(is_old) => delete_unneeded(service, id, true),
        None => Ok(()),
    }
}

fn delete_unneeded(service: &Service, job: Uuid, is_written: bool) -> Result<()> {
    remove(path(service, job, "person"))?;
    let Some(case) = Case::read(service, job)? else {
        return Ok(());
    };
    let is_valid = case
        .link
        .as_ref()
        .is_some_and(|link| Time::now() < link.expires);
    if !(is_valid && is_written)
        && let Some(tenant) = case.tenant(service)?
    {
        download::delete(&tenant.home, job).map_err(at(&tenant.home))?;
        backing::commit(&tenant.home)?;
    }
    match is_valid {
        true => Ok(()),
        false => remove(path(service, job, "json")),
    }
}

pub(super) fn node_secret(service: &Service) -> Result<Zeroizing<[u8; 32]>> {
    let home = Home::open(&service.tenants.own_home)?;
    let secret = home
        .node_key()
        .derive_secret(b"souverain 1 waiting requests");
    Ok(Zeroizing::new(
        secret.expect("the key of a node is an Ed25519 key"),
    ))
}

fn remove(path: PathBuf) -> Result<()> {
    match fs::remove_file(&path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed
            .and_then(|()| backing::commit(&path))
            .map_err(at(&path)),
    }
}

fn path(service: &Service, job: Uuid, extension: &str) -> PathBuf {
    service.path(DIRECTORY).join(format!("{job}.{extension}"))
}
