//! `souverain agent`: runs the node.

use std::{path::PathBuf, str::FromStr};

use agent::{
    daemon::Daemon,
    http::{HttpAddress, HttpOptions},
};
use clap::ValueEnum;
use jiff::Span;
use network::{
    control::Client,
    node::{Dht, Listen, Multiaddr, NodeOptions, PeerId, PeerStatus, Status, SwarmKey},
};
use operations::{
    Error,
    input::{Age, OrName, listen_address, peer_address, secrets},
    text::{Printable, Size},
};
use protocol::bitswap::{Rates, Schedule, ScheduleError};
use serde::Serialize;

use crate::context::{Context, signals};

/// Run the node, or print its status
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Run(Box<RunArgs>),
    Status(StatusArgs),
}

/// Run the node of this home until Ctrl-C
///
/// Prints `listening MULTIADDR` for each address, `http URL` with --http, and then `ready`. Other commands on the same home
/// work while the agent runs.
#[derive(Debug, clap::Args)]
pub(crate) struct RunArgs {
    /// Listen on this address; can be repeated [default: 127.0.0.1, on free TCP and QUIC ports]
    #[arg(long, value_name = "MULTIADDR", value_parser = listen_address)]
    listen: Vec<Multiaddr>,
    /// Stay connected to the peer with this name, or at this address, which ends with /p2p/PEER; can be repeated
    #[arg(long, value_name = "NAME|MULTIADDR", value_parser = peer_address)]
    peer: Vec<OrName<Multiaddr>>,
    /// Choose the DHT to join, which announces and finds public snapshots
    #[arg(long, value_enum, default_value_t = DhtChoice::Own)]
    dht: DhtChoice,
    /// Find peers on the local network, and let them find this node
    #[arg(long)]
    mdns: bool,
    /// Relay connections of peers that cannot reach each other
    #[arg(long)]
    relay: bool,
    /// Join the private network with this key, as in Kubo's swarm.key; TCP only
    #[arg(long, value_name = "FILE")]
    swarm_key: Option<PathBuf>,
    /// Limit the upload to all peers and HTTP clients, in bytes per second: 10MiB, or by local time 08:00-18:00=2MiB,10MiB
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    limit_upload: Schedule,
    /// Limit the upload to each peer, in bytes per second
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    limit_upload_per_peer: Schedule,
    /// Limit the upload to one peer, instead of --limit-upload-per-peer; can be repeated
    #[arg(long, value_name = "PEER=RATE")]
    limit_upload_to: Vec<PeerRate>,
    /// Limit the download from all peers, in bytes per second
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    limit_download: Schedule,
    /// Serve HTTP at this address: IP:PORT, or PORT on 127.0.0.1
    #[arg(long, value_name = "ADDR")]
    http: Option<HttpAddress>,
    /// Serve public snapshots over HTTP, below /ipfs/ (a trustless gateway, see docs/gateway.md)
    #[arg(long, requires = "http")]
    gateway: bool,
    /// Archive log entries older than this, such as 90d or 1y, in batches of at least 4,096
    #[arg(long, value_name = "AGE")]
    archive_log: Option<Span>,
    /// Read all blocks again at this interval, slowly, and repair damage from holders; or `off`
    #[arg(long, value_name = "AGE|off", default_value = "30d", value_parser = scrub_interval)]
    scrub: ScrubInterval,
}

/// Without this name, clap would treat the option as one without a value.
type ScrubInterval = Option<Age>;

fn scrub_interval(text: &str) -> Result<ScrubInterval, String> {
    let age = (text != "off").then(|| text.parse::<Age>());
    age.transpose().map_err(|error| error.to_string())
}

#[derive(Clone, Debug)]
struct PeerRate(OrName<PeerId>, Schedule);

#[derive(Debug, thiserror::Error)]
enum PeerRateError {
    #[error("not in the form PEER=RATE, such as 12D3…=10MiB")]
    Malformed,
    #[error(transparent)]
    Rate(#[from] ScheduleError),
}

impl FromStr for PeerRate {
    type Err = PeerRateError;

    fn from_str(text: &str) -> Result<Self, PeerRateError> {
        let (peer, rate) = text.split_once('=').ok_or(PeerRateError::Malformed)?;
        let peer = peer.parse().map_err(|_| PeerRateError::Malformed)?;
        Ok(Self(peer, rate.parse()?))
    }
}

/// Print the peers, addresses, transferred bytes and uptime of the running agent
#[derive(Debug, clap::Args)]
pub(crate) struct StatusArgs {}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum DhtChoice {
    /// No DHT
    Off,
    /// The DHT of Souverain nodes
    Own,
    /// The DHT of IPFS
    Public,
}

#[derive(Serialize)]
struct Listening {
    address: String,
}

#[derive(Serialize)]
struct Http {
    url: String,
}

#[derive(Serialize)]
struct Ready {
    peer: String,
    pid: u32,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Run(args) => args.run(context),
            Self::Status(args) => args.run(context),
        }
    }
}

impl RunArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let http = self.http.map(|listen| HttpOptions {
            listen,
            gateway: self.gateway,
        });
        let (archive_log, scrub) = (self.archive_log, self.scrub.map(|age| age.0));
        let options = self.options(context)?;
        let stop = signals::pipe()?;
        let daemon = Daemon::start(
            &home,
            &options,
            http.as_ref(),
            archive_log,
            scrub,
            context.environment().clone(),
            context.id.into_bytes(),
        )?;
        for address in daemon.addresses() {
            let listening = Listening {
                address: address.to_string(),
            };
            let text = format!("listening {address}");
            context.ui.print_result("listening", &listening, text)?;
        }
        if let Some(url) = daemon.http_url() {
            let text = format!("http {url}");
            context.ui.print_result("http", &Http { url }, text)?;
        }
        let ready = Ready {
            peer: home.peer_id().to_string(),
            pid: std::process::id(),
        };
        context.ui.print_result("ready", &ready, "ready")?;
        Ok(daemon.run(stop)?)
    }

    fn options(self, context: &Context) -> Result<NodeOptions, Error> {
        Ok(NodeOptions {
            listen: match self.listen {
                addresses if addresses.is_empty() => Listen::Loopback,
                addresses => Listen::At(addresses),
            },
            peers: context.peer_addresses(&self.peer)?,
            dht: match self.dht {
                DhtChoice::Off => Dht::Off,
                DhtChoice::Own => Dht::Own,
                DhtChoice::Public => Dht::Public,
            },
            mdns: self.mdns,
            relay: self.relay,
            private: read_swarm_key(self.swarm_key)?,
            rates: Rates {
                upload: self.limit_upload,
                upload_per_peer: self.limit_upload_per_peer,
                upload_of_peer: self
                    .limit_upload_to
                    .into_iter()
                    .map(|PeerRate(peer, rate)| Ok((context.peer_id(&peer)?, rate)))
                    .collect::<Result<_, Error>>()?,
                download: self.limit_download,
            },
        })
    }
}

/// Reads the key of a private network from a file.
pub(super) fn read_swarm_key(path: Option<PathBuf>) -> Result<Option<SwarmKey>, Error> {
    let Some(path) = path else {
        return Ok(None);
    };
    let path = secrets::require_file("--swarm-key", &path)?;
    SwarmKey::read(path).map(Some).map_err(|cause| {
        Error::failed(format!("cannot use the swarm key {}", path.display()))
            .with_cause(&cause)
            .with_hint(
                "pass a file in the format of the swarm.key of Kubo; all nodes of a private \
                 network have the same key",
            )
    })
}

impl StatusArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let Some(client) = Client::connect(home.path()) else {
            return Err(Error::failed("no agent is running on this home")
                .with_hint("`souverain agent run` starts one"));
        };
        let status = client.status()?;
        context
            .ui
            .print_result("status", &status, format_status(context, &status))
    }
}

fn format_status(context: &Context, status: &Status) -> String {
    let mut lines = vec![
        format!("peer       {}", status.peer),
        format!("version    {} (process {})", status.version, status.pid),
        format!("uptime     {} s", status.uptime_s),
    ];
    let addresses = |label: &str, list: &[String]| -> Vec<String> {
        list.iter().map(|a| format!("{label}  {a}")).collect()
    };
    lines.extend(addresses("listening", &status.listening));
    lines.extend(addresses("external ", &status.external));
    lines.push(format!("received   {}", Size(status.bytes_received)));
    lines.push(format!("sent       {}", Size(status.bytes_sent)));
    lines.push(format!("provided   {} snapshots", status.provided));
    lines.push(format!("peers      {}", status.peers.len()));
    lines.extend(status.peers.iter().map(|peer| format_peer(context, peer)));
    lines.join("\n")
}

fn format_peer(context: &Context, peer: &PeerStatus) -> String {
    let direction = if peer.inbound { "from" } else { "to" };
    let mut line = format!(
        "  {}  {direction} {}",
        context.label(&peer.peer),
        peer.address
    );
    if let Some(rtt) = peer.rtt_us {
        line.push_str(&format!("  {}.{} ms", rtt / 1000, rtt % 1000 / 100));
    }
    if let Some(agent) = &peer.agent {
        line.push_str(&format!("  {}", Printable(agent)));
    }
    line
}
