//! `souverain subject requests`: the register of requests and their due dates.

use jiff::{Timestamp, civil::Date, tz::TimeZone};
use operations::{Error, input::KeyOptions, text::Printable};
use privacy::subject::{self, ErasureList, Register, Request, RequestKind, TenantName, Who};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{clock, home::Home, keys::Identities};

use super::{TenantOptions, log_requests};
use crate::{commands::options::warn_of_lost_erasures, context::Context};

/// List, register and close the requests of persons
///
/// A request is due one month after it arrived, and an overdue one fails the audit. The home keeps the name of the person
/// encrypted, and only while the request is open. Without a command, lists all requests, with the names if an identity decrypts them.
#[derive(Debug, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:\n  \
    souverain subject requests add erasure alice@example.org --received 2026-03-02\n  \
    souverain subject requests close 1"
)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    keys: KeyOptions,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Register a request, and print its id and due date
    Add {
        /// Right that the person uses
        #[arg(value_enum)]
        kind: KindArg,
        /// The person, as for `souverain subject export`
        #[arg(value_name = "WHO")]
        who: Who,
        /// Day on which the request arrived, such as 2026-03-02 [default: today]
        #[arg(long, value_name = "DATE")]
        received: Option<Date>,
        #[command(flatten)]
        tenant: TenantOptions,
    },
    /// Close a request that was refused, withdrawn or answered in another way
    Close {
        /// Number of the request
        id: u64,
        /// Record why; the home keeps this text encrypted, and for ever
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Add two months to the time for a request, during its first month; you must tell the person
    Extend {
        /// Number of the request
        id: u64,
    },
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum KindArg {
    /// Answered by `souverain subject export`
    Access,
    /// Answered by `souverain subject export --portable`
    Portability,
    /// Answered by `souverain subject erase`
    Erasure,
}

#[derive(Serialize)]
struct JsonRequest {
    id: u64,
    kind: RequestKind,
    received: String,
    due: String,
    closed: Option<String>,
    overdue: bool,
    who: Option<String>,
    reason: Option<String>,
    /// The value of `--tenant`.
    tenant: Option<String>,
    tenant_schema: Option<String>,
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        let Some(command) = self.command else {
            return self.list(context, home);
        };
        context.log_entry.begin(home, Action::SUBJECT_REQUEST)?;
        let mut register = Register::open(home)?;
        let (change, request) = match command {
            Command::Add {
                kind,
                who,
                received,
                tenant,
            } => (
                "added",
                register.add(kind.into(), &who, tenant.name(), arrival(received)?)?,
            ),
            Command::Close { id, reason } => ("closed", register.close(id, reason.as_deref())?),
            Command::Extend { id } => ("extended", register.extend(id)?),
        };
        drop(register);
        log_requests(context, &[request.id]);
        context.log_entry.add_detail("change", change);
        context
            .log_entry
            .record_printed(print(context, &request, None))
    }

    fn list(&self, context: &Context, home: &Home) -> Result<(), Error> {
        let requests = subject::requests_unchecked(home)?;
        warn_of_lost_erasures(
            context,
            home,
            &ErasureList::of_home(home)?.unwrap_or_default(),
        )?;
        let identities = match self.keys.is_any_given() {
            _ if !requests.iter().any(Request::has_encrypted_text) => None,
            true => Some(self.keys.load(Some(home), &context.reporter)?),
            // The list is useful without names too.
            false => self.keys.load_without_prompt(Some(home)).ok(),
        };
        if requests.is_empty() {
            context.note("there are no requests");
        }
        requests
            .iter()
            .try_for_each(|request| print(context, request, identities.as_ref()))
    }
}

impl From<KindArg> for RequestKind {
    fn from(kind: KindArg) -> Self {
        match kind {
            KindArg::Access => Self::Access,
            KindArg::Portability => Self::Portability,
            KindArg::Erasure => Self::Erasure,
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

fn print(
    context: &Context,
    request: &Request,
    identities: Option<&Identities>,
) -> Result<(), Error> {
    let who = identities.and_then(|identities| request.who(identities));
    let reason = identities.and_then(|identities| request.reason(identities));
    let day = |time: Timestamp| time.strftime("%Y-%m-%d").to_string();
    let overdue = request.closed.is_none() && request.due < clock::now();
    let state = match request.closed {
        Some(closed) => format!("closed {}", day(closed)),
        None if overdue => "OVERDUE".to_owned(),
        None => "open".to_owned(),
    };
    let Request { id, kind, .. } = *request;
    let (received, due, name) = (
        day(request.received),
        day(request.due),
        Printable(who.as_deref().or(reason.as_deref()).unwrap_or_default()),
    );
    let (place, tenant, tenant_schema) = match &request.tenant {
        Some(key @ TenantName::Key { .. }) => {
            (format!("tenant {key}  "), Some(key.to_string()), None)
        }
        Some(TenantName::Schema(name)) => (format!("schema {name}  "), None, Some(name.clone())),
        None => (String::new(), None, None),
    };
    let text = format!(
        "{id}  {:<11}  received {received}  due {due}  {state}  {}{name}",
        kind.to_string(),
        Printable(&place)
    );
    let time = |time: Timestamp| format!("{time:.0}");
    let object = JsonRequest {
        id,
        kind,
        received: time(request.received),
        due: time(request.due),
        closed: request.closed.map(time),
        overdue,
        who,
        reason,
        tenant,
        tenant_schema,
    };
    context
        .ui
        .print_result("subject_request", &object, text.trim_end())
}
