//! Manages the pinning services that a home knows, and sends requests to them.

use std::{path::PathBuf, time::Duration};

use cid::Cid;
use holders::{
    copies::ServiceHolder,
    pinning::{self, PinRequest},
};
use network::{control::Client, node::peer_of, sharing};
use serde::Serialize;
use snapshot::home::Home;
use store::Store;

use super::{PinStatus, ServiceName};
use crate::{
    Error, Session,
    input::{TimeLimit, secrets},
    settings::text,
};

/// Default time to wait for a pinning service.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(60);

/// Pinning service to add.
#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct AddOptions {
    /// Name for the service: lower-case letters, digits, - and _
    #[arg(value_name = "NAME")]
    pub name: ServiceName,
    /// URL of its API without /pins: https://…
    #[arg(value_name = "URL")]
    pub url: String,
    /// Read the access token from the first line of this file, now and for each request; it must have mode 0600
    #[arg(long, value_name = "FILE")]
    pub token_file: PathBuf,
}

impl AddOptions {
    pub fn new(name: ServiceName, url: impl Into<String>, token_file: impl Into<PathBuf>) -> Self {
        Self {
            name,
            url: url.into(),
            token_file: token_file.into(),
        }
    }
}

/// Options of commands that can use a pinning service.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct ServiceOptions {
    /// Ask this pinning service to store a copy of the snapshot (see `souverain pin service`)
    #[arg(long, value_name = "NAME")]
    #[serde(deserialize_with = "text::option")]
    pub pin_service: Option<ServiceName>,
    /// Wait at most this long, such as 600s or 10m, for the pinning service and for other commands that write to this home; with 0, return once the service accepts the request [default: 60s for the service]
    // Has the id of the global option, and replaces it here.
    #[arg(long, value_name = "TIME")]
    #[serde(deserialize_with = "text::option")]
    pub wait: Option<TimeLimit>,
}

/// Pinning service that a home knows.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Service {
    pub name: String,
    pub url: String,
    pub token_file: PathBuf,
}

/// Request for a pin, as the service reports it.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Request {
    pub cid: String,
    pub service: String,
    pub status: PinStatus,
    pub requestid: String,
    pub created: String,
    pub delegates: Vec<String>,
    pub details: Option<String>,
}

/// Adds a pinning service to the home. Checks that its token can be read.
pub fn add(session: &Session, options: &AddOptions) -> Result<Service, Error> {
    let home = session.open_home()?;
    let token_file = secrets::require_file("--token-file", &options.token_file)?;
    Ok(Service::of(pinning::add(
        home.path(),
        options.name.clone(),
        &options.url,
        token_file,
    )?))
}

/// Returns the pinning services of the home, sorted by name.
pub fn list(session: &Session) -> Result<Vec<Service>, Error> {
    let services = pinning::list(session.open_home()?.path())?;
    Ok(services.into_iter().map(Service::of).collect())
}

/// Removes a pinning service from the home. It keeps its pins.
pub fn remove(session: &Session, name: &ServiceName) -> Result<Service, Error> {
    let home = session.open_home()?;
    let service = pinning::find(home.path(), name)?;
    pinning::remove(home.path(), name)?;
    Ok(Service::of(service))
}

impl Service {
    fn of(service: pinning::Service) -> Self {
        Self {
            name: service.name.to_string(),
            url: service.endpoint.to_string(),
            token_file: service.token_file,
        }
    }
}

impl Request {
    pub(super) fn of(service: &ServiceName, request: PinRequest) -> Self {
        Self {
            cid: request.cid.to_string(),
            service: service.to_string(),
            status: request.status,
            requestid: request.id,
            created: request.created,
            delegates: request.delegates,
            details: request.details,
        }
    }
}

impl ServiceOptions {
    /// Asks a service to pin a snapshot, and waits for it.
    pub(super) fn pin(
        &self,
        session: &Session,
        home: &Home,
        store: &Store,
        service: &ServiceHolder<'_>,
        root: &Cid,
    ) -> Result<PinRequest, Error> {
        let status = Client::connect(home.path())
            .map(Client::status)
            .transpose()?;
        let origins = status.as_ref().map(pinning::origins).unwrap_or_default();
        let wait = self.wait.map_or(SERVICE_TIMEOUT, |limit| limit.0);
        service.pin(root, &origins, wait, |request| {
            warn_if_unfetchable(
                session,
                store,
                request,
                status.is_some(),
                !origins.is_empty(),
            )
        })
    }
}

fn warn_if_unfetchable(
    session: &Session,
    store: &Store,
    request: &PinRequest,
    has_agent: bool,
    is_reachable: bool,
) -> Result<(), Error> {
    let root = &request.cid;
    let (nodes, share) = (request.nodes(), sharing::share(store, root)?);
    let mut delegates = nodes.iter().flat_map(peer_of);
    let is_shared = share.public || delegates.any(|peer| share.peers.contains(&peer));
    // An agent behind a NAT reaches the service by dialing its delegates.
    let can_dial = has_agent && !nodes.is_empty();
    if !(is_reachable || can_dial && is_shared) {
        let remedy = match can_dial {
            true => format!(
                ", unless you share it with the service's peers: `souverain share {root} --with PEER`"
            ),
            false => String::new(),
        };
        session.warn(
            "not-fetchable",
            format!(
                "this home has no running agent that the internet can reach, so the service \
                 can fetch the snapshot only from other nodes{remedy}"
            ),
        )?;
    } else if !is_shared {
        session.warn(
            "not-fetchable",
            format!(
                "the snapshot is not public, so the service may be unable to fetch it: share \
                 it with `souverain share {root} --with public`, or only with the service's \
                 peers"
            ),
        )?;
    }
    Ok(())
}
