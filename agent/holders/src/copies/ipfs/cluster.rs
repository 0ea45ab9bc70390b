//! An IPFS Cluster as a holder. The cluster chooses the number of replicas, and reports which peers have them.
//!
//! The API cannot tell which blocks exist. So a copy leaves out the blocks of recent snapshots that are pinned there, and
//! prefers the peers that have those.

use std::{
    collections::HashSet,
    fs, io, mem,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p::PeerId;
use network::{links, retry::Backoff, shared_blocks, web};
use protocol::car;
use reqwest::Url;
use serde::{Deserialize, Serialize};
use snapshot::catalog;
use store::Store;

use super::{IN_CLEAR, IpfsError, blocks_of, credentials, failed, fetch_from_nodes};
use crate::{
    cluster::{Cluster, ClusterError, answer::Pin},
    copies::{Caller, Copied, CopyError, Depth, Holder, Records, Settings, Verdict},
    holder::settings::{read_json, write_json},
    meter::Meter,
    pinning::pin_name,
};

/// Number of bytes after which a CAR ends. An interrupted copy sends at most one CAR again.
const CAR_SIZE: u64 = 16 << 20;
/// Maximum number of recent snapshots whose blocks are left out.
const KNOWN_ROOTS_MAX: usize = 8;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const STATUS_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// Time to wait for peers that fetch blocks. They continue after it.
const PIN_TIMEOUT: Duration = Duration::from_secs(3600);
/// Time to wait for peers that have not begun.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

pub(in crate::copies) struct ClusterHolder<'a> {
    caller: Caller<'a>,
    cluster: Cluster,
    settings: Settings,
    meter: Meter,
    warning: Option<&'static str>,
}

/// Progress of an upload, in a file that exists until the snapshot has its pin.
#[derive(Default, Serialize, Deserialize)]
struct Upload {
    /// Number of blocks, in the order of [`blocks_of`], that the cluster has.
    done: usize,
    /// Peers that got them.
    peers: Vec<String>,
}

impl<'a> ClusterHolder<'a> {
    pub(in crate::copies) fn connect(
        caller: Caller<'a>,
        settings: &Settings,
        url: &Url,
    ) -> Result<Self, CopyError> {
        let credentials = credentials(
            caller.environment,
            &settings.options,
            "SOUVERAIN_CLUSTER_AUTH",
        )?;
        let is_in_clear = url.scheme() == "http" && !web::is_local(url);
        let warning = (credentials.is_some() && is_in_clear).then_some(IN_CLEAR);
        let cluster = Cluster::open(url.clone(), credentials, caller.progress.stop.clone());
        Ok(Self {
            caller,
            cluster: cluster.map_err(failed)?,
            settings: settings.clone(),
            meter: Meter::new(settings.options.limit.as_deref(), caller.progress)?,
            warning,
        })
    }

    /// Returns the pins of the newest copies that still have enough replicas, the newest first.
    fn recent_pins(&self, store: &Store) -> Result<Vec<Pin>, CopyError> {
        let records = Records::read(self.caller.home.path(), &self.settings.name)?;
        let listed = catalog::snapshots(store)?.into_iter().rev();
        let copied =
            listed.filter(|(root, _)| records.get(root).is_some_and(|copy| copy.since.is_some()));
        let mut pins = Vec::new();
        for (root, _) in copied.take(KNOWN_ROOTS_MAX) {
            if let Some(pin) = self.cluster.find(&root).map_err(failed)?
                && self.cluster.replicas(&pin).map_err(failed)?.are_enough()
            {
                pins.push(pin);
            }
        }
        Ok(pins)
    }

    /// Sends the blocks of a snapshot that are not below `known`, and updates `pin` with the peers that got them.
    fn upload(&self, store: &Store, pin: &mut Pin, known: Vec<Cid>) -> Result<Copied, CopyError> {
        let known = shared_blocks::blocks_under(store, known, shared_blocks::SHARED_BLOCKS_MAX)?;
        let is_known = |cid: &Cid| {
            links::short_digest(cid).is_some_and(|short| known.binary_search(&short).is_ok())
        };
        let path = self.upload_file(&pin.root);
        let upload: Upload = read_json(&path)?.unwrap_or_default();
        if upload.done > 0 {
            pin.allocations = upload.peers.iter().flat_map(|peer| peer.parse()).collect();
        }
        let mut seen = HashSet::new();
        let blocks = blocks_of(&self.caller, store, &pin.root)?.into_iter();
        let blocks = blocks.enumerate().skip(upload.done);
        let blocks = blocks.filter(|(_, cid)| !is_known(cid) && seen.insert(*cid));
        let (mut blocks, mut sent) = (blocks.peekable(), Copied::default());
        while blocks.peek().is_some() {
            let mut car = car::Writer::new(Vec::new(), &[pin.root]).expect("writes to memory");
            let (mut size, mut done) = (0, 0);
            while size < CAR_SIZE
                && let Some((place, cid)) = blocks.next()
            {
                let block = store.get(&cid)?.and_then(|block| block.verify().ok());
                let block = block.ok_or(CopyError::DamagedBlock(cid))?;
                car.write(&block).expect("writes to memory");
                (size, done) = (size + block.bytes().len() as u64, place + 1);
                sent.blocks += 1;
            }
            self.caller.stop_if_interrupted()?;
            let car = car.finish().expect("writes to memory");
            let peers = mem::take(&mut pin.allocations);
            let added = self.cluster.add(&pin.root, car, &peers, &self.meter);
            pin.allocations = added.map_err(failed)?;
            let peers = pin.allocations.iter().map(PeerId::to_string).collect();
            write_json(&path, &Upload { done, peers })?;
            sent.bytes += size;
        }
        Ok(sent)
    }

    fn upload_file(&self, root: &Cid) -> PathBuf {
        let directory = self.settings.directory(self.caller.home.path());
        directory.join(format!("upload-{root}.json"))
    }

    fn end_upload(&self, root: &Cid) -> Result<(), CopyError> {
        let path = self.upload_file(root);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(CopyError::io("remove", &path)),
        }
    }

    /// Waits until a pin has enough replicas.
    fn wait(&self, pin: &Pin) -> Result<(), CopyError> {
        let began = Instant::now();
        let mut backoff = Backoff::new(POLL_INTERVAL, STATUS_INTERVAL_MAX);
        let mut last_activity = began;
        loop {
            let replicas = self.cluster.replicas(pin).map_err(failed)?;
            if replicas.are_enough() {
                return Ok(());
            }
            if replicas.active > 0 {
                last_activity = Instant::now();
            }
            let possible = replicas.pinned + replicas.active + replicas.idle;
            if (replicas.failed > 0 && possible < replicas.required)
                || last_activity.elapsed() > IDLE_TIMEOUT
                || began.elapsed() > PIN_TIMEOUT
            {
                return Err(failed(ClusterError::TooFew(replicas)));
            }
            let next = Instant::now() + backoff.next_delay();
            while Instant::now() < next {
                self.caller.stop_if_interrupted()?;
                thread::sleep(POLL_INTERVAL);
            }
        }
    }

    fn own_name(&self) -> String {
        pin_name(&self.caller.home.peer_id())
    }
}

impl Holder for ClusterHolder<'_> {
    fn test(&mut self) -> Result<Vec<String>, CopyError> {
        if self.cluster.daemon_addresses().map_err(failed)?.is_empty() {
            return Err(failed(IpfsError::NoNode));
        }
        let status = "checks rely on the status that the cluster reports: its API returns no blocks; `souverain drill` reads them from its Kubo nodes";
        Ok([status]
            .into_iter()
            .chain(self.warning)
            .map(str::to_owned)
            .collect())
    }

    fn copy(&mut self, root: &Cid) -> Result<Copied, CopyError> {
        let store = Store::open_read(self.caller.home.path(), "copy")?;
        let _held = store.hold(root);
        let mut sent = Copied::default();
        let pin = match self.cluster.find(root).map_err(failed)? {
            None => {
                let recent = self.recent_pins(&store)?;
                let peers = recent.first().map(|pin| pin.allocations.clone());
                let mut pin = Pin {
                    root: *root,
                    name: self.own_name(),
                    factors: (0, 0),
                    is_recursive: true,
                    allocations: peers.unwrap_or_default(),
                };
                let known = recent.iter().map(|pin| pin.root).collect();
                sent = self.upload(&store, &mut pin, known)?;
                self.cluster.pin(&pin).map_err(failed)?
            }
            Some(mut pin) => {
                let replicas = self.cluster.replicas(&pin).map_err(failed)?;
                if replicas.are_enough() {
                    return self.end_upload(root).map(|()| sent);
                }
                // Otherwise the peers can get the blocks from each other.
                if replicas.pinned + replicas.active == 0 {
                    sent = self.upload(&store, &mut pin, Vec::new())?;
                }
                // The pins of others stay as they are.
                if pin.name == self.own_name() {
                    pin = self.cluster.pin(&pin).map_err(failed)?;
                }
                self.cluster.recover(root).map_err(failed)?;
                pin
            }
        };
        // If the pin fails, blocks were lost, and the next try must send all of them.
        self.end_upload(root)?;
        self.wait(&pin).map(|()| sent)
    }

    fn check(&mut self, roots: &[Cid], _depth: Depth) -> Result<Vec<Verdict>, CopyError> {
        let verdict = |root| {
            self.caller.stop_if_interrupted()?;
            let Some(pin) = self.cluster.find(root).map_err(failed)? else {
                return Ok(Verdict::Failed("the cluster has no pin for it".to_owned()));
            };
            let replicas = self.cluster.replicas(&pin).map_err(failed)?;
            Ok(match replicas.are_enough() {
                true => Verdict::Intact { kept_until: None },
                false => Verdict::Failed(ClusterError::TooFew(replicas).to_string()),
            })
        };
        roots.iter().map(verdict).collect()
    }

    fn fetch(&mut self, root: &Cid, into: &Store) -> Result<u64, CopyError> {
        let nodes = self.cluster.daemon_addresses().map_err(failed)?;
        fetch_from_nodes(&self.caller, nodes, root, into)
    }

    fn release(&mut self, root: &Cid, _entry: u64) -> Result<(), CopyError> {
        self.end_upload(root)?;
        match self.cluster.find(root).map_err(failed)? {
            Some(pin) if pin.name == self.own_name() => self.cluster.unpin(root).map_err(failed),
            _ => Ok(()),
        }
    }
}
