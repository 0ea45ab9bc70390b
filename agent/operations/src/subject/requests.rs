//! The register of requests and their due dates.

use common::{
    Error, Session, erasures::warn_of_lost_erasures, input::KeyOptions, text::in_seconds,
};
use jiff::{Timestamp, civil::Date, tz::TimeZone};
pub use persons::RequestKind;
use persons::{ErasureList, Register, Request, TenantName};
use protocol::log::entry::Action;
use serde::{Serialize, Serializer};
use snapshot::{clock, home::Home, keys::Identities};

use super::{TenantOptions, Who, log_requests};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct AddOptions {
    /// Right that the person uses
    #[arg(value_enum)]
    pub kind: Kind,
    /// The person, as for `souverain subject export`
    #[arg(value_name = "WHO")]
    pub who: Who,
    /// Day on which the request arrived, such as 2026-03-02 [default: today]
    #[arg(long, value_name = "DATE")]
    pub received: Option<Date>,
    #[command(flatten)]
    pub tenant: TenantOptions,
}

impl AddOptions {
    pub fn new(kind: Kind, who: Who) -> Self {
        Self {
            kind,
            who,
            received: None,
            tenant: TenantOptions::default(),
        }
    }
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
#[non_exhaustive]
pub enum Kind {
    /// Answered by `souverain subject export`
    Access,
    /// Answered by `souverain subject export --portable`
    Portability,
    /// Answered by `souverain subject erase`
    Erasure,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Change {
    Add(AddOptions),
    /// Closes a request that was refused, withdrawn or answered in another way.
    Close {
        id: u64,
        reason: Option<String>,
    },
    /// Adds two months to the time for a request.
    Extend {
        id: u64,
    },
}

/// State of a request.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub id: u64,
    pub kind: RequestKind,
    #[serde(serialize_with = "time")]
    pub received: Timestamp,
    #[serde(serialize_with = "time")]
    pub due: Timestamp,
    #[serde(serialize_with = "optional_time")]
    pub closed: Option<Timestamp>,
    pub overdue: bool,
    /// `None` without an identity that decrypts it, as is the reason for closing.
    pub who: Option<String>,
    pub reason: Option<String>,
    /// The value of `--tenant`.
    pub tenant: Option<String>,
    pub tenant_schema: Option<String>,
    /// The tenant of either kind.
    #[serde(skip)]
    pub limit: Option<TenantName>,
}

/// Returns all requests, with the names if an identity decrypts them.
pub fn list(session: &Session, keys: &KeyOptions) -> Result<Vec<Report>, Error> {
    let home = &session.open_home()?;
    let requests = persons::requests_unchecked(home)?;
    warn_of_lost_erasures(
        session,
        home,
        &ErasureList::of_home(home)?.unwrap_or_default(),
    )?;
    let identities = match keys.is_any_given() {
        _ if !requests.iter().any(Request::has_encrypted_text) => None,
        true => Some(keys.load(Some(home), &session.reporter)?),
        // The list is useful without names too.
        false => keys.load_without_prompt(Some(home)).ok(),
    };
    let report = |request| Report::new(request, identities.as_ref());
    Ok(requests.iter().map(report).collect())
}

/// Returns all requests without names, even if the home has an identity.
pub fn list_without_names(home: &Home) -> Result<Vec<Report>, Error> {
    let requests = persons::requests_unchecked(home)?;
    let report = |request| Report::new(request, None);
    Ok(requests.iter().map(report).collect())
}

/// Returns the id of an open request with the kind, the person and the tenant of a new one.
pub fn find_open(home: &Home, new: &AddOptions) -> Result<Option<u64>, Error> {
    let (kind, tenant) = (new.kind.into(), new.tenant.name());
    Ok(persons::open_request(
        home,
        kind,
        &new.who,
        tenant.as_ref(),
    )?)
}

/// Adds or changes a request. `on_changed` gets the result before the log does.
pub fn change(
    session: &Session,
    change: &Change,
    on_changed: &mut dyn FnMut(&Report) -> Result<(), Error>,
) -> Result<Report, Error> {
    let home = &session.open_home()?;
    session.logged(|| {
        session.log_entry.begin(home, Action::SUBJECT_REQUEST)?;
        let mut register = Register::open(home)?;
        let (change, request) = match change {
            Change::Add(new) => {
                let (tenant, received) = (new.tenant.name(), arrival(new.received)?);
                (
                    "added",
                    register.add(new.kind.into(), &new.who, tenant, received)?,
                )
            }
            Change::Close { id, reason } => ("closed", register.close(*id, reason.as_deref())?),
            Change::Extend { id } => ("extended", register.extend(*id)?),
        };
        drop(register);
        log_requests(session, &[request.id]);
        session.log_entry.add_detail("change", change);
        let report = Report::new(&request, None);
        session.log_entry.record_printed(on_changed(&report))?;
        Ok(report)
    })
}

impl Report {
    fn new(request: &Request, identities: Option<&Identities>) -> Self {
        let (tenant, tenant_schema) = match &request.tenant {
            Some(key @ TenantName::Key { .. }) => (Some(key.to_string()), None),
            Some(TenantName::Schema(name)) => (None, Some(name.clone())),
            None => (None, None),
        };
        Self {
            id: request.id,
            kind: request.kind,
            received: request.received,
            due: request.due,
            closed: request.closed,
            overdue: request.closed.is_none() && request.due < clock::now(),
            who: identities.and_then(|identities| request.who(identities)),
            reason: identities.and_then(|identities| request.reason(identities)),
            tenant,
            tenant_schema,
            limit: request.tenant.clone(),
        }
    }
}

impl From<Kind> for RequestKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Access => Self::Access,
            Kind::Portability => Self::Portability,
            Kind::Erasure => Self::Erasure,
        }
    }
}

fn arrival(day: Option<Date>) -> Result<Timestamp, Error> {
    let now = clock::now();
    let Some(day) = day else { return Ok(now) };
    let is_past = day <= TimeZone::system().to_datetime(now).date();
    let start = TimeZone::UTC
        .to_timestamp(day.into())
        .ok()
        .filter(|_| is_past);
    start.ok_or_else(|| {
        Error::usage(format!("{day} is in the future"))
            .with_hint("pass the day on which the request arrived")
    })
}

fn time<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    in_seconds(*time).serialize(serializer)
}

fn optional_time<S: Serializer>(
    time: &Option<Timestamp>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    time.map(in_seconds).serialize(serializer)
}
