//! `souverain subject requests`: the register of requests and their due dates.

use operations::{
    Error,
    input::KeyOptions,
    subject::requests::{self, AddOptions, Change, Report},
    text::{Printable, day},
};

use crate::context::Context;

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
    Add(AddOptions),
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

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let change = match self.command {
            Some(Command::Add(options)) => Change::Add(options),
            Some(Command::Close { id, reason }) => Change::Close { id, reason },
            Some(Command::Extend { id }) => Change::Extend { id },
            None => {
                let requests = requests::list(context, &self.keys)?;
                if requests.is_empty() {
                    context.note("there are no requests");
                }
                return requests.iter().try_for_each(|one| print(context, one));
            }
        };
        requests::change(context, &change, &mut |one| print(context, one)).map(drop)
    }
}

fn print(context: &Context, request: &Report) -> Result<(), Error> {
    let state = match request.closed {
        Some(closed) => format!("closed {}", day(closed)),
        None if request.overdue => "OVERDUE".to_owned(),
        None => "open".to_owned(),
    };
    let place = match (&request.tenant, &request.tenant_schema) {
        (Some(key), _) => format!("tenant {key}  "),
        (None, Some(name)) => format!("schema {name}  "),
        (None, None) => String::new(),
    };
    let name = request.who.as_deref().or(request.reason.as_deref());
    let text = format!(
        "{}  {:<11}  received {}  due {}  {state}  {}{}",
        request.id,
        request.kind.to_string(),
        day(request.received),
        day(request.due),
        Printable(&place),
        Printable(name.unwrap_or_default())
    );
    context
        .ui
        .print_result("subject_request", request, text.trim_end())
}
