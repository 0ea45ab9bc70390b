//! Accepts the requests of persons, and starts the jobs that answer them. `docs/api-requests.md` describes them.

pub(crate) mod accounts;
pub(crate) mod case;
pub(crate) mod holder;
pub(crate) mod name;
pub(crate) mod register;
pub(crate) mod target;

use std::{
    io::{Seek, Write},
    sync::Arc,
};

use operations::subject::{
    Who,
    download::Key,
    relayed::{Download, Options, Task},
    requests::{AddOptions, Change, Kind},
};
use serde_json::json;
use system::files;
use uuid::Uuid;

use self::{
    case::{Case, Link},
    target::Target,
};
use crate::{
    Service, Time,
    error::{Refusal, Result},
    jobs::{
        self, Job, JobRequest, UNFINISHED, confine,
        person::{OF_PERSON, TableFormat},
    },
    metrics::word,
    secrets::Place,
    tenants::{OWN_TENANT, Tenant},
    tokens::Token,
};

/// Maximum number of unfinished jobs for persons from all tokens without a tenant.
const UNFINISHED_MAX: u32 = 256;

/// Request that has passed [`target::limit`].
pub(crate) struct Submission<'a> {
    pub(crate) token: &'a Token,
    /// Id of the job.
    pub(crate) id: &'a str,
    pub(crate) request: JobRequest,
    pub(crate) who: Who,
}

/// Queues an export, and returns its job with the key and the end of its link.
///
/// With the secret of the token, a repetition after a kill gets the same key.
pub(crate) fn export(
    service: &Service,
    new: Submission<'_>,
    lifetime: i64,
    secret: Option<&[u8]>,
) -> Result<(Job, Key, Time)> {
    let id = uuid(new.id)?;
    if let Some(job) = service.database.read().first("id = ?", &[&new.id])? {
        let link = Case::read(service, id)?
            .and_then(|case| case.link)
            .ok_or_else(case::lost)?;
        let text = secret
            .zip(link.sealed_key)
            .and_then(|(secret, sealed)| Place::Job(id).open(secret, &sealed));
        let key = text.and_then(|text| Key::parse(str::from_utf8(&text).ok()?));
        return Ok((job, key.ok_or_else(case::lost)?, link.expires));
    }
    let target = new.admit(service)?;
    let (key, expires) = (Key::generate(), Time::now() + lifetime);
    let link = Link {
        recipient: key.recipient(),
        expires,
        language: match new.request {
            JobRequest::SubjectExport { language, .. } => language,
            _ => None,
        },
        sealed_key: secret.map(|secret| Place::Job(id).seal(secret, key.to_text().as_bytes())),
    };
    Ok((
        new.enqueue(service, &target, None, Some(link))?,
        key,
        expires,
    ))
}

/// Queues an erasure or its dry run. An erasure is an open request from now on, whatever happens to its job.
pub(crate) fn erase(service: &Service, mut new: Submission<'_>) -> Result<Job> {
    if let Some(job) = service.database.read().first("id = ?", &[&new.id])? {
        return Ok(job);
    }
    let (target, mut registered) = (new.admit(service)?, None);
    if let JobRequest::SubjectErase {
        dry_run, request, ..
    } = &mut new.request
    {
        let mut options = AddOptions::new(Kind::Erasure, new.who.clone());
        options.tenant = target.filter.clone().into();
        let open = register::find_open(&target.home, &options)
            .map_err(|error| target::conceal(new.token, error))?;
        if open.is_none() && !*dry_run {
            registered = Some(register::change(&target.home, new.token, &Change::Add(options))?.id);
        }
        *request = open
            .or(registered)
            .map(|number| register::id(&target.home, number));
    }
    new.enqueue(service, &target, registered, None)
}

/// Checks the rights of a job again, and starts its command.
pub(crate) fn start(service: &Service, job: &Job, token: &Token) -> Result<()> {
    let id = uuid(&job.id)?;
    let case = Case::read(service, id)?.ok_or_else(case::lost)?;
    let target = find_target(service, token, &job.request)?;
    if target.home.name != case.home {
        return Err(Refusal::Conflict.with(
            "the maps have changed while the job waited",
            "send the request again",
        ));
    }
    let mut options = Options::new(case::person(service, id)?, task(&job.request, case)?);
    options.is_from_tenant = target::is_of_tenant(token);
    options.id_prefix = register::id_prefix(&target.home);
    (options.tenant, options.all_tenants) = (target.filter.clone(), target.all_tenants);
    options.databases.clone_from(&target.databases);
    // Unlike a file in the directory of the job, this one never reaches the disk.
    let mut input = files::in_memory("request")?;
    input.write_all(
        json!({ "command": "subject", "options": options })
            .to_string()
            .as_bytes(),
    )?;
    input.rewind()?;
    let roots = service.tenants.roots(&target.home);
    let is_confined = is_replaceable(&target, &roots);
    let process = job.process(service);
    let mut command = service.job_command(&target.home, is_confined)?;
    command.arg(format!("--actor={}", token.id)).stdin(input);
    process.prepare()?;
    tracing::info!(
        tenant = job.tenant,
        job = job.id,
        command = "subject",
        "starting a job"
    );
    let arguments = ["job".to_owned()];
    if !is_confined {
        return process.start(command, &job.id, &arguments);
    }
    let mut paths = [roots, vec![process.0.clone()]].concat();
    command.args(
        paths
            .iter()
            .flat_map(|root| ["--within".as_ref(), root.as_os_str()]),
    );
    paths.extend([target.home.home.clone(), service.program.clone()]);
    confine::within(&paths, || process.start(command, &job.id, &arguments))
}

/// Returns the home in which the job for a person runs, or `None` for other jobs.
pub(crate) fn home_of(service: &Service, job: &Job) -> Option<Result<Arc<Tenant>>> {
    let home = || {
        let case = Case::read(service, uuid(&job.id)?)?.ok_or_else(case::lost)?;
        service.tenants.find_or_own(&case.home)
    };
    job.request.coverage().map(|_| home())
}

impl Submission<'_> {
    /// Returns the tenant of the job. Its tokens can read the results, so it is never one that has not sent the request.
    fn owner(&self) -> &str {
        self.token.tenant.as_deref().unwrap_or(OWN_TENANT)
    }

    fn admit(&self, service: &Service) -> Result<Target> {
        let target = find_target(service, self.token, &self.request)?;
        let quota = match target::is_of_tenant(self.token) {
            true => (service.tenants.find(self.owner())?.settings.quota.jobs)
                .unwrap_or(jobs::DEFAULT_QUOTA),
            false => UNFINISHED_MAX,
        };
        let unfinished = format!("tenant = ? AND {UNFINISHED} AND {OF_PERSON}");
        if service
            .database
            .read()
            .count::<Job>(&unfinished, &[&self.owner()])?
            >= quota as usize
        {
            return Err(Refusal::TooMany.with(
                format!("{quota} requests of persons are waiting already"),
                "send the request again in a minute",
            ));
        }
        // The command adds the entry. This only shows that it can.
        (service.record(&target.home.home, &[]))
            .map_err(|error| target::conceal(self.token, error))?;
        Ok(target)
    }

    fn enqueue(
        self,
        service: &Service,
        target: &Target,
        registered: Option<u64>,
        link: Option<Link>,
    ) -> Result<Job> {
        let case = Case {
            home: target.home.name.clone(),
            created: Time::now(),
            registered,
            link,
        };
        (case.write(service, uuid(self.id)?, &self.who))
            .map_err(|error| target::conceal(self.token, error))?;
        let job = Job {
            token: Some(self.token.id.clone()),
            ..Job::new(
                self.id.to_owned(),
                self.owner(),
                self.request.clone(),
                case.created,
            )
        };
        service.database.write(|tables| job.enqueue(tables))?;
        service.wake_runner();
        Ok(job)
    }
}

fn find_target(service: &Service, token: &Token, request: &JobRequest) -> Result<Target> {
    let coverage = target::limit(
        service,
        token,
        request.coverage().cloned().unwrap_or_default(),
    )?;
    let owner = token.tenant.as_deref().unwrap_or(OWN_TENANT);
    service.tenants.find_or_own(owner)?.require_active()?;
    let target = Target::find(service, &coverage).and_then(Target::require_maps);
    target.map_err(|error| target::conceal(token, error))
}

fn task(request: &JobRequest, case: Case) -> Result<Task> {
    match (request, case.link) {
        (JobRequest::SubjectErase { dry_run, .. }, _) => Ok(Task::Erase {
            dry_run: *dry_run,
            request: case.registered,
        }),
        (
            JobRequest::SubjectExport {
                portable, format, ..
            },
            Some(link),
        ) if Time::now() < link.expires => {
            let mut download = Download::default();
            (download.recipient, download.language) = (link.recipient, link.language.map(word));
            (download.portable, download.xlsx) = (*portable, *format == TableFormat::Xlsx);
            Ok(Task::Export(download))
        }
        _ => Err(Refusal::Conflict.with(
            "the link has expired while the job waited",
            "send the request again, with a larger `expires_in`",
        )),
    }
}

/// Returns true if a database is in a root of its hosted tenant, who could replace it by a link to another one.
fn is_replaceable(target: &Target, roots: &[std::path::PathBuf]) -> bool {
    let given = target.home.settings.roots.iter().map(String::as_str);
    let mut roots = given.chain(roots.iter().filter_map(|root| root.to_str()));
    target.home.name != OWN_TENANT
        && roots.any(|root| target.databases.iter().any(|url| url.contains(root)))
}

fn uuid(id: &str) -> Result<Uuid> {
    id.parse().map_err(|_| case::lost())
}
