//! `souverain pin service`: manages the known pinning services, and sends requests to them.

use std::{path::PathBuf, time::Duration};

use cid::Cid;
use holders::pinning::{self, PinRequest, PinStatus, PinningService, Service, ServiceName};
use network::{control::Client, node::peer_of, sharing};
use operations::{
    Error,
    input::{TimeLimit, secrets},
    text::Printable,
};
use serde::Serialize;
use snapshot::home::Home;
use store::Store;

use crate::{commands::history, context::Context};

/// Default time to wait for a pinning service.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(60);

/// Manage the pinning services that this home can use
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Add(AddArgs),
    List(ListArgs),
    Remove(RemoveArgs),
}

/// Add a pinning service with the IPFS Pinning Service API
#[derive(Debug, clap::Args)]
pub(crate) struct AddArgs {
    /// Name for the service: lower-case letters, digits, - and _
    #[arg(value_name = "NAME")]
    name: ServiceName,
    /// URL of its API without /pins: https://…
    #[arg(value_name = "URL")]
    url: String,
    /// Read the access token from the first line of this file, now and for each request; it must have mode 0600
    #[arg(long, value_name = "FILE")]
    token_file: PathBuf,
}

/// List the pinning services; each line begins with the name
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {}

/// Remove a pinning service from this home; it keeps its copies of snapshots
#[derive(Debug, clap::Args)]
pub(crate) struct RemoveArgs {
    /// Name of the service
    #[arg(value_name = "NAME")]
    name: ServiceName,
}

/// Options of commands that can use a pinning service.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct PinServiceArgs {
    /// Ask this pinning service to store a copy of the snapshot (see `souverain pin service`)
    #[arg(long, value_name = "NAME")]
    pub(super) pin_service: Option<ServiceName>,
    /// Wait at most this long, such as 600s or 10m, for the pinning service and for other commands that write to this home; with 0, return once the service accepts the request [default: 60s for the service]
    // Has the id of the global option, and replaces it here.
    #[arg(long, value_name = "TIME")]
    wait: Option<TimeLimit>,
}

#[derive(Serialize)]
struct JsonService {
    name: String,
    url: String,
    token_file: PathBuf,
}

#[derive(Serialize)]
struct JsonRequest<'a> {
    cid: String,
    service: String,
    status: PinStatus,
    requestid: &'a str,
    created: &'a str,
    delegates: &'a [String],
    details: Option<&'a str>,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        match self {
            Self::Add(args) => {
                let token_file = secrets::require_file("--token-file", &args.token_file)?;
                let added = pinning::add(home.path(), args.name, &args.url, token_file)?;
                context
                    .ui
                    .print_result("pin_service", &json_service(&added), &added.name)
            }
            Self::List(ListArgs {}) => {
                for service in pinning::list(home.path())? {
                    let line = format!("{}  {}", service.name, service.endpoint);
                    context
                        .ui
                        .print_result("pin_service", &json_service(&service), line)?;
                }
                Ok(())
            }
            Self::Remove(args) => {
                let service = pinning::find(home.path(), &args.name)?;
                pinning::remove(home.path(), &args.name)?;
                context
                    .ui
                    .print_result("pin_service_removed", &json_service(&service), &args.name)
            }
        }
    }
}

fn json_service(service: &Service) -> JsonService {
    JsonService {
        name: service.name.to_string(),
        url: service.endpoint.to_string(),
        token_file: service.token_file.clone(),
    }
}

impl PinServiceArgs {
    /// Connects to the named service, and checks that it accepts the token.
    pub(crate) fn open(
        &self,
        context: &Context,
        home: &Home,
    ) -> Result<Option<PinningService>, Error> {
        let Some(name) = &self.pin_service else {
            return Ok(None);
        };
        let service = PinningService::open(home.path(), name, context.progress.stop.clone())?;
        service.check()?;
        Ok(Some(service))
    }

    /// Asks the service to pin a snapshot. Warns if the service may be unable to fetch it.
    pub(crate) fn pin(
        &self,
        context: &Context,
        home: &Home,
        store: &Store,
        service: &PinningService,
        root: &Cid,
    ) -> Result<PinRequest, Error> {
        let status = Client::connect(home.path())
            .map(Client::status)
            .transpose()?;
        let origins = status.as_ref().map(pinning::origins).unwrap_or_default();
        if let Some(name) = &self.pin_service {
            context.log_entry.add_holder(&name.to_string());
        }
        let request = service.request_pin(root, &home.peer_id(), &origins)?;
        let (nodes, share) = (request.nodes(), sharing::share(store, root)?);
        let mut delegates = nodes.iter().flat_map(peer_of);
        let is_shared = share.public || delegates.any(|peer| share.peers.contains(&peer));
        // An agent behind a NAT reaches the service by dialing its delegates.
        let can_dial = status.is_some() && !nodes.is_empty();
        if origins.is_empty() && !(can_dial && is_shared) {
            let remedy = match can_dial {
                true => format!(
                    ", unless you share it with the service's peers: `souverain share {root} --with PEER`"
                ),
                false => String::new(),
            };
            context.ui.warn(format!(
                "this home has no running agent that the internet can reach, so the service \
                 can fetch the snapshot only from other nodes{remedy}"
            ))?;
        } else if !is_shared {
            context.ui.warn(format!(
                "the snapshot is not public, so the service may be unable to fetch it: share \
                 it with `souverain share {root} --with public`, or only with the service's \
                 peers"
            ))?;
        }
        let wait = self.wait.map_or(SERVICE_TIMEOUT, |limit| limit.0);
        let request = service.wait(root, request, wait)?;
        if let (Some(name), PinStatus::Pinned) = (&self.pin_service, request.status) {
            history::record_copy(context, root, &name.to_string());
        }
        Ok(request)
    }

    /// Prints a request as a JSON object, or `text` to standard output.
    pub(crate) fn print_request(
        &self,
        context: &Context,
        request: &PinRequest,
        text: Option<&str>,
    ) -> Result<(), Error> {
        match &self.pin_service {
            Some(name) => print_request(context, name, request, text),
            None => Ok(()),
        }
    }
}

pub(super) fn print_request(
    context: &Context,
    service: &ServiceName,
    request: &PinRequest,
    text: Option<&str>,
) -> Result<(), Error> {
    let body = JsonRequest {
        cid: request.cid.to_string(),
        service: service.to_string(),
        status: request.status,
        requestid: &request.id,
        created: &request.created,
        delegates: &request.delegates,
        details: request.details.as_deref(),
    };
    if context.ui.is_json() || text.is_some() {
        let text = text.unwrap_or_default();
        context.ui.print_result("pin_request", &body, text)?;
    }
    Ok(())
}

/// Formats a request as a line that begins with the CID.
pub(super) fn format_request(request: &PinRequest) -> String {
    let PinRequest {
        cid,
        status,
        created,
        id,
        ..
    } = request;
    let mut line = format!("{cid}  {status}  {}  {}", Printable(created), Printable(id));
    if let Some(details) = &request.details {
        line.push_str(&format!("  {}", Printable(details)));
    }
    line
}
