//! Fetches a snapshot from peers, gateways or Kubo.

use std::path::PathBuf;

use cid::Cid;
use holders::{
    pull::{PullReport, PullRequest, Scope},
    puller::{Puller, pull_streams},
};
use network::{
    control::Client,
    fetch::GatewayUrl,
    node::{Dht, Listen, Multiaddr, NodeOptions, SwarmKey},
    redirects::Redirects,
};
use protocol::{
    bitswap::{Rates, Schedule},
    log::entry::Action,
};
use serde::Serialize;
use snapshot::{blocks::arrivals::Arrivals, import::Selection, location};
use store::Store;

use crate::{
    Error, Session,
    input::{KeyOptions, OrName, SnapshotRef, ipfs, peer_address, secrets},
    pin::{KuboOptions, pin_error},
    settings::text,
};

pub use holders::pull::PeerShare;

/// Snapshot to fetch, and its sources.
#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[non_exhaustive]
pub struct Options {
    /// Full CID of the snapshot, or its name if this home lists it
    #[arg(value_name = "CID")]
    #[serde(deserialize_with = "text::one")]
    pub snapshot: SnapshotRef,
    #[command(flatten)]
    #[serde(default)]
    pub sources: Sources,
    #[command(flatten)]
    #[serde(default)]
    pub backend: KuboOptions,
    /// Fetch only this stream, a table or a file tree, to import it with the same option; can be repeated
    #[arg(long = "stream", value_name = "NAME")]
    #[serde(default, rename = "stream")]
    pub streams: Vec<String>,
    #[command(flatten)]
    #[serde(default)]
    pub keys: KeyOptions,
}

/// Peers and gateways that have a snapshot.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Sources {
    /// Fetch from the peer with this name or address, as printed by its `souverain agent run`: …/p2p/PEER; can be repeated
    ///
    /// By default, the running agent asks its own peers and its DHT. If this home already has all blocks, no peer is needed.
    #[arg(long, value_name = "NAME|MULTIADDR", value_parser = peer_address)]
    #[serde(deserialize_with = "read_peers")]
    pub peer: Vec<OrName<Multiaddr>>,
    /// Fetch from this trustless gateway, of Souverain or any other IPFS software: https://HOST; can be repeated
    #[arg(long, value_name = "URL")]
    #[serde(deserialize_with = "text::list")]
    pub gateway: Vec<GatewayUrl>,
    /// Follow redirects only to this gateway; `souverain serve` passes the URLs of a tenant
    #[arg(long, value_name = "URL", hide = true)]
    #[serde(deserialize_with = "text::list")]
    pub redirect_within: Vec<GatewayUrl>,
    /// Use the private network with this key, as in Kubo's swarm.key; not possible with a running agent, which has its own
    #[arg(long, value_name = "FILE")]
    pub swarm_key: Option<PathBuf>,
    /// Limit the download, in bytes per second, such as 10MiB; not possible with a running agent, which has its own limit
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    #[serde(deserialize_with = "text::one")]
    pub limit_download: Schedule,
}

fn read_peers<'de, D: serde::Deserializer<'de>>(
    from: D,
) -> Result<Vec<OrName<Multiaddr>>, D::Error> {
    text::list_with(from, peer_address)
}

/// Result of a pull.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub cid: String,
    pub blocks: u64,
    pub bytes: u64,
    /// Number of blocks that the home already had.
    pub blocks_kept: u64,
    pub peers: Vec<PeerShare>,
}

/// Fetches the missing blocks of a snapshot into the home. `on_done` gets the result before the log entry is written, so that
/// the user has it even if that fails.
pub fn run(
    session: &Session,
    options: &Options,
    on_done: &mut dyn FnMut(&Report) -> Result<(), Error>,
) -> Result<Report, Error> {
    session.logged(|| {
        let root = session.root_to_fetch(&options.snapshot)?;
        session
            .log_entry
            .begin(&session.open_home()?, Action::PULL)?;
        session.log_entry.add_subject(&root);
        let pulled = options.fetch(session, root)?;
        session.describe_imported(&[root], &options.keys);
        session
            .log_entry
            .add_detail("blocks", &pulled.blocks.to_string());
        let report = Report {
            cid: root.to_string(),
            blocks: pulled.blocks,
            bytes: pulled.bytes,
            blocks_kept: pulled.blocks_kept,
            peers: pulled.peers,
        };
        session.log_entry.record_printed(on_done(&report))?;
        Ok(report)
    })
}

impl Options {
    #[must_use]
    pub fn new(snapshot: SnapshotRef) -> Self {
        Self {
            snapshot,
            sources: Sources::default(),
            backend: KuboOptions::default(),
            streams: Vec::new(),
            keys: KeyOptions::default(),
        }
    }

    fn fetch(&self, session: &Session, root: Cid) -> Result<PullReport, Error> {
        let home = session.open_home()?;
        if let Some(kubo) = self.backend.open(session, &home)? {
            if self.sources.is_named() || self.sources.is_limited() || !self.streams.is_empty() {
                return Err(Error::usage(
                    "cannot combine `--backend kubo=URL`, which fetches the whole snapshot \
                     from Kubo, with other sources, limits or streams",
                )
                .with_hint(
                    "leave out `--backend`, or all of `--peer`, `--gateway`, `--swarm-key`, \
                     `--limit-download` and `--stream`",
                ));
            }
            session.log_entry.add_holder(self.backend.holder());
            let (store, _) = Store::open_salvaging(home.path(), "pull", &session.wait_limit())?;
            let _step = session.step("pulling");
            return kubo.pull(&root, &store).map_err(pin_error);
        }
        let puller = self.sources.puller(session, root)?;
        let step = session.step("pulling");
        let report = if self.streams.is_empty() {
            let (arrivals, progress) = (Arrivals::default(), &session.progress);
            puller.pull(&Scope::Whole, &session.now(), &arrivals, progress)?
        } else {
            self.pull_streams(session, &puller)?
        };
        drop((step, puller));
        add_holders(session, &report);
        Ok(report)
    }

    /// Pulls the description of the snapshot, and then only the streams of `--stream`. Lists the snapshot as partial.
    fn pull_streams(&self, session: &Session, puller: &Puller) -> Result<PullReport, Error> {
        let (arrivals, progress) = (Arrivals::default(), &session.progress);
        let mut report = puller.pull(&Scope::Top, &session.now(), &arrivals, progress)?;
        let store = puller.store()?;
        let snapshot = session.open_snapshot(&*store, &puller.root(), &self.keys)?;
        let selection = Selection {
            streams: self.streams.clone(),
            ..Selection::default()
        };
        let streams = connectors::PLANNER.select(&snapshot, &selection)?;
        let streams: Vec<_> = streams.into_iter().flat_map(|part| part.streams).collect();
        report.add(pull_streams(
            puller,
            &snapshot,
            &streams,
            &session.now(),
            &arrivals,
            progress,
        )?);
        report.add(puller.pull(&Scope::Directories, &session.now(), &arrivals, progress)?);
        Ok(report)
    }
}

impl Sources {
    /// Returns true if the options name a peer, a gateway or a private network.
    fn is_named(&self) -> bool {
        !self.peer.is_empty() || !self.gateway.is_empty() || self.swarm_key.is_some()
    }

    /// Adds the gateway in `IPFS_GATEWAY`, if neither the options nor a running agent know a source.
    pub(crate) fn or_gateway(&self, session: &Session) -> Result<Self, Error> {
        let mut sources = self.clone();
        if !self.is_named() && Client::connect(&session.home()?).is_none() {
            sources.gateway.extend(ipfs::gateway()?);
        }
        Ok(sources)
    }

    /// Starts a node for the pull, or connects to the running agent.
    pub(crate) fn puller(&self, session: &Session, root: Cid) -> Result<Puller, Error> {
        let home = session.open_home()?;
        let peers = session.peer_addresses(&self.peer)?;
        for peer in &peers {
            session.log_entry.add_detail("peer", &peer.to_string());
        }
        for gateway in &self.gateway {
            session
                .log_entry
                .add_detail("gateway", &location::redact(&gateway.to_string()));
        }
        let options = NodeOptions {
            listen: Listen::Nowhere,
            dht: Dht::Off,
            private: read_swarm_key(self.swarm_key.clone())?,
            rates: Rates {
                download: self.limit_download.clone(),
                ..Rates::default()
            },
            ..NodeOptions::default()
        };
        let wanted = PullRequest {
            root,
            peers,
            gateways: self.gateway.clone(),
            redirects: match self.redirect_within.as_slice() {
                [] => Redirects::Anywhere,
                gateways => Redirects::Within(gateways.to_vec()),
            },
        };
        let puller = Puller::start(&home, &options, wanted, &session.wait_limit())?;
        if puller.uses_agent() && self.swarm_key.is_some() {
            return Err(Error::usage(
                "cannot use `--swarm-key` while an agent is running on this home: it fetches \
                 the snapshot in its own network",
            )
            .with_hint("leave out `--swarm-key`, or stop the agent"));
        }
        if puller.uses_agent() && self.is_limited() {
            return Err(Error::usage(
                "cannot use `--limit-download` while an agent is running on this home: it \
                 fetches the snapshot with its own limit",
            )
            .with_hint(
                "leave out the option, or restart the agent with `souverain agent run \
                 --limit-download RATE`",
            ));
        }
        Ok(puller)
    }

    /// Returns true if `--limit-download` sets a limit.
    fn is_limited(&self) -> bool {
        self.limit_download != Schedule::default()
    }
}

/// Names the peers and gateways that sent blocks in the log entry: they have a copy.
pub fn add_holders(session: &Session, report: &PullReport) {
    for share in report.peers.iter().filter(|share| share.blocks > 0) {
        session.log_entry.add_holder(&location::redact(&share.peer));
    }
}

/// Reads the key of a private network from a file.
pub fn read_swarm_key(path: Option<PathBuf>) -> Result<Option<SwarmKey>, Error> {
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
