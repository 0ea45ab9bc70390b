//! `souverain pull`: fetches a snapshot from peers, gateways or Kubo.

use std::path::PathBuf;

use cid::Cid;
use holders::{
    pull::{PeerShare, PullReport, PullRequest, Scope},
    puller::{Puller, pull_streams},
};
use network::{
    fetch::GatewayUrl,
    node::{Dht, Listen, Multiaddr, NodeOptions},
    redirects::Redirects,
};
use operations::{
    Error,
    input::{KeyOptions, OrName, SnapshotRef, peer_address},
    text::Size,
};
use protocol::{
    bitswap::{Rates, Schedule},
    log::entry::Action,
};
use serde::Serialize;
use snapshot::{
    blocks::arrivals::Arrivals,
    import::{self, Selection},
    location,
};
use store::Store;

use super::agent::read_swarm_key;
use crate::{commands::options::KuboOptions, context::Context};

/// Fetch a snapshot from peers, gateways or Kubo into this home
///
/// Each block is checked against its CID, and stored when it arrives. After an interruption, run the same command again: it
/// fetches only missing blocks. If an agent runs on this home, the agent does the work. With --stream, only the segments of
/// some streams are fetched, which needs a key of the snapshot; `souverain list` then shows it as partial.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Full CID of the snapshot, or its name if this home lists it
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
    #[command(flatten)]
    sources: PullSources,
    #[command(flatten)]
    backend: KuboOptions,
    /// Fetch only this stream, a table or a file tree, to import it with the same option; can be repeated
    #[arg(long = "stream", value_name = "NAME")]
    streams: Vec<String>,
    #[command(flatten)]
    keys: KeyOptions,
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct PullSources {
    /// Fetch from the peer with this name or address, as printed by its `souverain agent run`: …/p2p/PEER; can be repeated
    ///
    /// By default, the running agent asks its own peers and its DHT. If this home already has all blocks, no peer is needed.
    #[arg(long, value_name = "NAME|MULTIADDR", value_parser = peer_address)]
    peer: Vec<OrName<Multiaddr>>,
    /// Fetch from this trustless gateway, of Souverain or any other IPFS software: https://HOST; can be repeated
    #[arg(long, value_name = "URL")]
    gateway: Vec<GatewayUrl>,
    /// Follow redirects only to this gateway; `souverain serve` passes the URLs of a tenant
    #[arg(long, value_name = "URL", hide = true)]
    redirect_within: Vec<GatewayUrl>,
    /// Use the private network with this key, as in Kubo's swarm.key; not possible with a running agent, which has its own
    #[arg(long, value_name = "FILE")]
    swarm_key: Option<PathBuf>,
    /// Limit the download, in bytes per second, such as 10MiB; not possible with a running agent, which has its own limit
    #[arg(long, value_name = "RATE", default_value = "unlimited")]
    limit_download: Schedule,
}

impl PullSources {
    /// Returns true if the options name a peer, a gateway or a private network.
    fn is_named(&self) -> bool {
        !self.peer.is_empty() || !self.gateway.is_empty() || self.swarm_key.is_some()
    }

    /// Starts a node for the pull, or connects to the running agent.
    pub(super) fn puller(&self, context: &Context, root: Cid) -> Result<Puller, Error> {
        let home = context.open_home()?;
        let peers = context.peer_addresses(&self.peer)?;
        for peer in &peers {
            context.log_entry.add_detail("peer", &peer.to_string());
        }
        for gateway in &self.gateway {
            context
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
        let puller = Puller::start(&home, &options, wanted, &context.wait_limit())?;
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

#[derive(Serialize)]
struct Pulled {
    cid: String,
    blocks: u64,
    bytes: u64,
    blocks_kept: u64,
    peers: Vec<PeerShare>,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let root = context.root_to_fetch(&self.snapshot)?;
        context
            .log_entry
            .begin(&context.open_home()?, Action::PULL)?;
        context.log_entry.add_subject(&root);
        if let Some(kubo) = self.backend.connect(context)? {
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
            context.log_entry.add_holder(self.backend.holder());
            let home = context.open_home()?;
            let (store, _) = Store::open_salvaging(home.path(), "pull", &context.wait_limit())?;
            let bar = context.step("pulling");
            let report = kubo.fetch(&store, &root, &context.now(), &context.progress)?;
            drop((bar, store));
            context.describe_imported(&[root], &self.keys);
            return print_report(context, &root, report);
        }
        let puller = self.sources.puller(context, root)?;
        let bar = context.step("pulling");
        let report = if self.streams.is_empty() {
            let (arrivals, progress) = (Arrivals::default(), &context.progress);
            puller.pull(&Scope::Whole, &context.now(), &arrivals, progress)?
        } else {
            self.pull_streams(context, &puller)?
        };
        drop((bar, puller));
        add_holders(context, &report);
        context.describe_imported(&[root], &self.keys);
        print_report(context, &root, report)
    }

    /// Pulls the description of the snapshot, and then only the streams of `--stream`. Lists the snapshot as partial.
    fn pull_streams(&self, context: &Context, puller: &Puller) -> Result<PullReport, Error> {
        let (arrivals, progress) = (Arrivals::default(), &context.progress);
        let mut report = puller.pull(&Scope::Top, &context.now(), &arrivals, progress)?;
        let store = puller.store()?;
        let snapshot = context.open_snapshot(&*store, &puller.root(), &self.keys)?;
        let selection = Selection {
            streams: self.streams.clone(),
            ..Selection::default()
        };
        let streams = import::select(&snapshot, &selection)?;
        let streams: Vec<_> = streams.into_iter().flat_map(|part| part.streams).collect();
        report.add(pull_streams(
            puller,
            &snapshot,
            &streams,
            &context.now(),
            &arrivals,
            progress,
        )?);
        report.add(puller.pull(&Scope::Directories, &context.now(), &arrivals, progress)?);
        Ok(report)
    }
}

/// Names the peers and gateways that sent blocks in the log entry: they have a copy.
pub(super) fn add_holders(context: &Context, report: &PullReport) {
    for share in report.peers.iter().filter(|share| share.blocks > 0) {
        context.log_entry.add_holder(&location::redact(&share.peer));
    }
}

fn print_report(context: &Context, root: &Cid, report: PullReport) -> Result<(), Error> {
    context
        .log_entry
        .add_detail("blocks", &report.blocks.to_string());
    context.note(summarize(context, &report));
    let pulled = Pulled {
        cid: root.to_string(),
        blocks: report.blocks,
        bytes: report.bytes,
        blocks_kept: report.blocks_kept,
        peers: report.peers,
    };
    let printed = context.ui.print_result("pulled", &pulled, root);
    context.log_entry.record_printed(printed)
}

fn summarize(context: &Context, report: &PullReport) -> String {
    let mut text = format!("fetched {} in {} blocks", Size(report.bytes), report.blocks);
    if report.blocks_kept > 0 {
        text.push_str(&format!(
            "; {} blocks were already here",
            report.blocks_kept
        ));
    }
    for peer in report.peers.iter().filter(|peer| peer.blocks > 0) {
        text.push_str(&format!(
            "\n  {}  {}",
            context.label(&peer.peer),
            Size(peer.bytes)
        ));
    }
    text
}
