//! `souverain pin`: pins snapshots in Kubo and at pinning services.

use operations::{
    Error,
    input::SnapshotRef,
    pin::{self, Event, Location, Pin, ServiceName, service},
    text::{Printable, Size},
};
use serde_json::json;

use crate::context::Context;

/// Pin snapshots in Kubo or at a pinning service
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Pin a snapshot in Kubo or at a pinning service
    ///
    /// Kubo gets the blocks that it lacks. A pinning service fetches the snapshot itself. After an interruption, run the same
    /// command again to continue.
    #[command(mut_arg("backend", without_embedded))]
    Add(pin::Options),
    /// List the snapshots that this home pinned in Kubo or at a pinning service
    ///
    /// For Kubo, prints when each snapshot was exported, if it is in this home. For a pinning service, prints its status:
    /// queued, pinning, pinned or failed.
    #[command(mut_arg("backend", without_embedded))]
    List(Location),
    /// Unpin a snapshot in Kubo or at a pinning service
    ///
    /// The next garbage collection there deletes its blocks. This home keeps the snapshot.
    #[command(mut_arg("backend", without_embedded))]
    Remove {
        /// Full CID of the snapshot, or another name if it is in this home
        #[arg(value_name = "CID")]
        snapshot: SnapshotRef,
        #[command(flatten)]
        location: Location,
    },
    #[command(subcommand)]
    Service(ServiceCommand),
}

/// Manage the pinning services that this home can use
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ServiceCommand {
    /// Add a pinning service with the IPFS Pinning Service API
    Add(service::AddOptions),
    /// List the pinning services; each line begins with the name
    List,
    /// Remove a pinning service from this home; it keeps its copies of snapshots
    Remove {
        /// Name of the service
        #[arg(value_name = "NAME")]
        name: ServiceName,
    },
}

impl Command {
    /// Returns true if the next run can continue an interrupted one.
    pub(crate) fn is_resumable(&self) -> bool {
        matches!(self, Self::Add(_))
    }

    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Add(options) => pin::run(context, &options, &mut printer(context)),
            Self::List(location) => {
                let pins = pin::list(context, &location)?;
                pins.iter().try_for_each(|pin| print_pin(context, pin))
            }
            Self::Remove { snapshot, location } => {
                let cid = pin::remove(context, &snapshot, &location)?.to_string();
                context
                    .ui
                    .print_result("unpinned", &json!({ "cid": cid }), &cid)
            }
            Self::Service(command) => command.run(context),
        }
    }
}

impl ServiceCommand {
    fn run(self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        match self {
            Self::Add(options) => {
                let added = service::add(context, &options)?;
                ui.print_result("pin_service", &added, &added.name)
            }
            Self::List => service::list(context)?.iter().try_for_each(|service| {
                ui.print_result(
                    "pin_service",
                    service,
                    format!("{}  {}", service.name, service.url),
                )
            }),
            Self::Remove { name } => ui.print_result(
                "pin_service_removed",
                &service::remove(context, &name)?,
                &name,
            ),
        }
    }
}

/// Returns a function that prints the results for one snapshot, and its CID once.
pub(super) fn printer(context: &Context) -> impl FnMut(Event<'_>) -> Result<(), Error> {
    let mut is_first = true;
    move |event| {
        let (Event::Pinned(pin::Pinned { cid, .. })
        | Event::Requested(service::Request { cid, .. })) = event;
        print(
            context,
            event,
            std::mem::take(&mut is_first).then_some(cid.as_str()),
        )
    }
}

/// Prints the result at one place. Without `--json`, standard output gets only `text`.
pub(super) fn print(context: &Context, event: Event<'_>, text: Option<&str>) -> Result<(), Error> {
    let ui = &context.ui;
    if let Some(text) = text.or(ui.is_json().then_some("")) {
        match event {
            Event::Pinned(pinned) => ui.print_result("pinned", pinned, text)?,
            Event::Requested(request) => ui.print_result("pin_request", request, text)?,
        }
    }
    ui.note(match event {
        Event::Pinned(pinned) if pinned.was_pinned => "already pinned in Kubo".to_owned(),
        Event::Pinned(pinned) => format!(
            "sent {} in {} blocks to Kubo, and pinned the snapshot",
            Size(pinned.bytes),
            pinned.blocks
        ),
        Event::Requested(request) => format!("status of the pinning request: {}", request.status),
    });
    Ok(())
}

fn print_pin(context: &Context, pin: &Pin) -> Result<(), Error> {
    let (kind, line, last) = match pin {
        Pin::Kubo { cid, created } => ("pin", cid.clone(), created),
        Pin::Service(request) => {
            let (created, id) = (Printable(&request.created), Printable(&request.requestid));
            let line = format!("{}  {}  {created}  {id}", request.cid, request.status);
            ("pin_request", line, &request.details)
        }
    };
    let last = last.as_ref().map(|text| format!("  {}", Printable(text)));
    context
        .ui
        .print_result(kind, pin, line + &last.unwrap_or_default())
}

/// Changes the help of `--backend` for commands that need a Kubo node or a pinning service.
fn without_embedded(backend: clap::Arg) -> clap::Arg {
    backend
        .help("Use the Kubo node with this URL, multiaddr or unix:PATH of its RPC API")
        .value_name("kubo=URL")
        .hide_default_value(true)
}
