//! Options of the agent, and the settings of the daemon that follow from them.

use std::{path::PathBuf, str::FromStr};

use jiff::Span;
use network::node::{Dht, Listen, Multiaddr, NodeOptions, PeerId};
use operations::{
    Error, Session,
    input::{Age, OrName, listen_address, peer_address},
    pull::read_swarm_key,
};
use protocol::bitswap::{Rates, Schedule, ScheduleError};
use snapshot::home::Home;

use crate::{
    daemon::Daemon,
    http::{HttpAddress, HttpOptions},
};

#[derive(Clone, Debug, clap::Args)]
pub struct Options {
    /// Listen on this address; can be repeated [default: 127.0.0.1, on free TCP and QUIC ports]
    #[arg(long, value_name = "MULTIADDR", value_parser = listen_address)]
    pub listen: Vec<Multiaddr>,
    /// Stay connected to the peer with this name, or at this address, which ends with /p2p/PEER; can be repeated
    #[arg(long, value_name = "NAME|MULTIADDR", value_parser = peer_address)]
    pub peer: Vec<OrName<Multiaddr>>,
    /// Choose the DHT to join, which announces and finds public snapshots
    #[arg(long, value_enum, default_value_t = DhtChoice::Own)]
    pub dht: DhtChoice,
    /// Find peers on the local network, and let them find this node
    #[arg(long)]
    pub mdns: bool,
    /// Relay connections of peers that cannot reach each other
    #[arg(long)]
    pub relay: bool,
    /// Join the private network with this key, as in Kubo's swarm.key; TCP only
    #[arg(long, value_name = "FILE")]
    pub swarm_key: Option<PathBuf>,
    /// Limit the upload to all peers and HTTP clients, in bytes per second: 10MiB, or by local time 08:00-18:00=2MiB,10MiB
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    pub limit_upload: Schedule,
    /// Limit the upload to each peer, in bytes per second
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    pub limit_upload_per_peer: Schedule,
    /// Limit the upload to one peer, instead of --limit-upload-per-peer; can be repeated
    #[arg(long, value_name = "PEER=RATE")]
    pub limit_upload_to: Vec<PeerRate>,
    /// Limit the download from all peers, in bytes per second
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    pub limit_download: Schedule,
    /// Serve HTTP at this address: IP:PORT, or PORT on 127.0.0.1
    #[arg(long, value_name = "ADDR")]
    pub http: Option<HttpAddress>,
    /// Serve public snapshots over HTTP, below /ipfs/ (a trustless gateway, see docs/node.md)
    #[arg(long, requires = "http")]
    pub gateway: bool,
    /// Archive log entries older than this, such as 90d or 1y, in batches of at least 4,096
    #[arg(long, value_name = "AGE")]
    pub archive_log: Option<Span>,
    /// Read all blocks again at this interval, slowly, and repair damage from holders; or `off`
    #[arg(long, value_name = "AGE|off", default_value = "30d", value_parser = scrub_interval)]
    pub scrub: ScrubInterval,
}

/// Without this name, clap would treat the option as one without a value.
pub type ScrubInterval = Option<Age>;

fn scrub_interval(text: &str) -> Result<ScrubInterval, String> {
    let age = (text != "off").then(|| text.parse::<Age>());
    age.transpose().map_err(|error| error.to_string())
}

/// Upload limit for one peer.
#[derive(Clone, Debug)]
pub struct PeerRate(pub OrName<PeerId>, pub Schedule);

#[derive(Debug, thiserror::Error)]
pub enum PeerRateError {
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

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum DhtChoice {
    /// No DHT
    Off,
    /// The DHT of Souverain nodes
    Own,
    /// The DHT of IPFS
    Public,
}

impl Options {
    /// Starts the agent of a home with these options.
    pub fn start(self, session: &Session, home: &Home) -> Result<Daemon, Error> {
        session.check_rollback(home)?;
        let http = self.http.map(|listen| HttpOptions {
            listen,
            gateway: self.gateway,
        });
        let (archive_log, scrub) = (self.archive_log, self.scrub.map(|age| age.0));
        let options = self.node_options(session)?;
        Ok(Daemon::start(
            home,
            &options,
            http.as_ref(),
            archive_log,
            scrub,
            session.environment().clone(),
            session.id.into_bytes(),
        )?)
    }

    fn node_options(self, session: &Session) -> Result<NodeOptions, Error> {
        Ok(NodeOptions {
            listen: match self.listen {
                addresses if addresses.is_empty() => Listen::Loopback,
                addresses => Listen::At(addresses),
            },
            peers: session.peer_addresses(&self.peer)?,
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
                    .map(|PeerRate(peer, rate)| Ok((session.peer_id(&peer)?, rate)))
                    .collect::<Result<_, Error>>()?,
                download: self.limit_download,
            },
        })
    }
}
