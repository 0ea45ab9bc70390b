//! The registers of requests: that of the server, and those of hosted tenants with maps of their own.

use std::{collections::HashMap, sync::Arc};

use operations::{
    Session, Silent,
    session::SessionOptions,
    subject::{
        TenantName,
        requests::{self, AddOptions, Change, Kind, Report, RequestKind},
    },
};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;
use utoipa::ToSchema;

use super::target::{self, Target};
use crate::{
    ServeError, Service, Time,
    error::{Missing, Refusal, Result, not_found},
    jobs::person::Coverage,
    tenants::{OWN_TENANT, REGISTER, Tenant},
    tokens::Token,
};

/// Right that a person uses.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SubjectRight {
    Access,
    Portability,
    Erasure,
}

/// Request of a person. It never names the person.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SubjectRequest {
    /// Number in the register, such as `7`; or `acme.7` if a hosted tenant has its own.
    pub(crate) id: String,
    kind: SubjectRight,
    received: Time,
    due: Time,
    pub(crate) closed: Option<Time>,
    overdue: bool,
    /// Name of the hosted tenant.
    tenant: Option<String>,
    /// Value that names the tenant in the database.
    tenant_id: Option<String>,
    /// Text by which lists are sorted.
    #[serde(skip)]
    pub(crate) position: String,
}

/// Names of hosted tenants by their ids.
type Names = HashMap<String, String>;

/// Returns the requests of one tenant or of all, newest first.
pub(crate) fn list(service: &Service, coverage: &Coverage) -> Result<Vec<SubjectRequest>> {
    let (mut all, names) = (Vec::new(), names(service, coverage)?);
    if let Some(name) = &coverage.tenant {
        service.tenants.find(name)?;
        // No request can be told to be the tenant's.
        let target = match Target::find(service, coverage) {
            Err(ServeError::Refused(Refusal::Conflict, _)) => return Ok(all),
            found => found?,
        };
        let mut reports = read(&target.home)?;
        reports.retain(|report| target.has(report.limit.as_ref()));
        all.extend(reports.iter().map(|report| SubjectRequest {
            tenant: Some(name.clone()),
            ..SubjectRequest::new(&target.home, report, &names)
        }));
    } else {
        let hosted = service
            .tenants
            .all()?
            .into_iter()
            .filter(|tenant| tenant.name != OWN_TENANT);
        for home in hosted.chain([service.tenants.find_or_own(OWN_TENANT)?]) {
            all.extend(
                read(&home)?
                    .iter()
                    .map(|report| SubjectRequest::new(&home, report, &names)),
            );
        }
    }
    all.sort_by(|a, b| b.position.cmp(&a.position));
    Ok(all)
}

/// Registers a request.
pub(crate) fn add(
    service: &Service,
    token: &Token,
    coverage: &Coverage,
    mut new: AddOptions,
    is_repeated: bool,
) -> Result<SubjectRequest> {
    let target = Target::find(service, coverage).map_err(|error| target::conceal(token, error))?;
    new.tenant = target.filter.clone().into();
    let earlier = is_repeated
        .then(|| find_open(&target.home, &new).ok()?)
        .flatten();
    let number = match earlier {
        Some(number) => number,
        None => change(&target.home, token, &Change::Add(new))?.id,
    };
    find(service, coverage, &id(&target.home, number))
}

/// Closes or extends a request that a token can see. `how` gets its number.
pub(crate) fn update(
    service: &Service,
    token: &Token,
    id: &str,
    how: impl FnOnce(u64) -> Change,
) -> Result<SubjectRequest> {
    let coverage = target::limit(service, token, Coverage::default())?;
    let found = find(service, &coverage, id).map_err(|error| target::conceal(token, error))?;
    if found.closed.is_some() {
        return Err(Refusal::Conflict.with("the request is closed", "nothing was changed"));
    }
    let (name, number) = id.rsplit_once('.').unwrap_or((OWN_TENANT, id));
    let number = number.parse().map_err(|_| not_found(Missing::Request))?;
    change(&*service.tenants.find_or_own(name)?, token, &how(number))?;
    find(service, &coverage, id)
}

pub(super) fn find_open(home: &Tenant, new: &AddOptions) -> Result<Option<u64>> {
    requests::find_open(&Home::open(&home.home)?, new).map_err(unavailable)
}

/// Changes the register, with an entry in the log of its home.
pub(super) fn change(home: &Tenant, token: &Token, change: &Change) -> Result<Report> {
    let mut options = SessionOptions::default();
    (options.home, options.actor) = (Some(home.home.clone()), Some(token.id.clone()));
    let changed = requests::change(&Session::new(options, Silent), change, &mut |_| Ok(()));
    changed.map_err(|error| match error {
        _ if error.is_usage() => ServeError::Refused(Refusal::Invalid, error.into()),
        _ if ["cannot extend", "there is no open"]
            .iter()
            .any(|start| error.message().starts_with(start)) =>
        {
            ServeError::Refused(Refusal::Conflict, error.into())
        }
        _ => target::conceal(token, unavailable(error)),
    })
}

/// Returns the text before the numbers of the requests in a home.
pub(super) fn id_prefix(home: &Tenant) -> String {
    match &*home.name {
        OWN_TENANT => String::new(),
        name => format!("{name}."),
    }
}

pub(super) fn id(home: &Tenant, number: u64) -> String {
    format!("{}{number}", id_prefix(home))
}

impl SubjectRequest {
    fn new(home: &Arc<Tenant>, report: &Report, names: &Names) -> Self {
        let time = |time: jiff::Timestamp| Time(time.as_second());
        let value = report.limit.as_ref().map(|limit| {
            let (TenantName::Key { value, .. } | TenantName::Schema(value)) = limit;
            value.clone()
        });
        let tenant = match &*home.name {
            OWN_TENANT => value.as_ref().and_then(|value| names.get(value)),
            _ => Some(&home.name),
        };
        let received = time(report.received);
        Self {
            id: id(home, report.id),
            kind: match report.kind {
                RequestKind::Access => SubjectRight::Access,
                RequestKind::Portability => SubjectRight::Portability,
                RequestKind::Erasure => SubjectRight::Erasure,
            },
            received,
            due: time(report.due),
            closed: report.closed.map(time),
            overdue: report.overdue,
            tenant: tenant.cloned(),
            tenant_id: value,
            position: format!("{:012}.{:020}.{}", received.0.max(0), report.id, home.name),
        }
    }
}

impl From<SubjectRight> for Kind {
    fn from(right: SubjectRight) -> Self {
        match right {
            SubjectRight::Access => Self::Access,
            SubjectRight::Portability => Self::Portability,
            SubjectRight::Erasure => Self::Erasure,
        }
    }
}

fn find(service: &Service, coverage: &Coverage, id: &str) -> Result<SubjectRequest> {
    let mut all = list(service, coverage)?.into_iter();
    all.find(|request| request.id == id)
        .ok_or_else(|| not_found(Missing::Request))
}

fn names(service: &Service, coverage: &Coverage) -> Result<Names> {
    let tenants = service
        .tenants
        .matching(coverage.tenant.as_deref(), |_| true)?;
    Ok(tenants
        .filter_map(|tenant| Some((tenant.account.id.clone()?, tenant.name.clone())))
        .collect())
}

fn read(home: &Tenant) -> Result<Vec<Report>> {
    if home
        .extract
        .as_ref()
        .is_some_and(|extract| !extract.has_register)
    {
        return Ok(Vec::new());
    }
    let _visit = home.visit()?;
    match home.home.join(REGISTER).exists() {
        true => requests::list_without_names(&Home::open(&home.home)?).map_err(unavailable),
        false => Ok(Vec::new()),
    }
}

fn unavailable(error: operations::Error) -> ServeError {
    ServeError::Refused(Refusal::Unavailable, error.into())
}
