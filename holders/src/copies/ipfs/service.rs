//! A pinning service as a holder.
//!
//! The service fetches the blocks itself. Its nodes get access to the snapshot until the pin is complete, and nobody else does.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Duration,
};

use cid::Cid;
use libp2p::PeerId;
use network::{control::Client, node::peer_of, sharing};
use protocol::log::entry::Action;
use store::Store;
use tlog::Event;

use super::{failed, fetch_from_nodes};
use crate::{
    copies::{Caller, Copied, CopyError, Depth, Holder, Settings, Verdict},
    holder::settings::{read_json, write_json},
    pinning::{self, PinRequest, PinStatus, PinningError, PinningService, ServiceName},
};

/// Time to wait for a service that can fetch from the running agent.
const WAIT_WITH_AGENT: Duration = Duration::from_secs(600);
const WAIT_WITHOUT_AGENT: Duration = Duration::from_secs(60);

/// Peers that got access only for a pin, by root CID.
type Grants = BTreeMap<String, BTreeSet<String>>;

pub(in crate::copies) struct ServiceHolder<'a> {
    caller: Caller<'a>,
    service: PinningService,
    has_limit: bool,
    /// File with the [`Grants`].
    grants: PathBuf,
}

impl<'a> ServiceHolder<'a> {
    pub(in crate::copies) fn connect(
        caller: Caller<'a>,
        settings: &Settings,
        name: &ServiceName,
    ) -> Result<Self, CopyError> {
        let home = caller.home.path();
        let service = PinningService::open(home, name, caller.progress.stop.clone());
        Ok(Self {
            caller,
            service: service.map_err(failed)?,
            has_limit: settings.options.limit.is_some(),
            grants: settings.directory(home).join("grants.json"),
        })
    }

    /// Returns the public addresses of the agent, or `None` if no agent answers.
    fn origins(&self) -> Option<Vec<String>> {
        let status = Client::connect(self.caller.home.path())?.status().ok()?;
        Some(pinning::origins(&status))
    }

    /// Lets the nodes of the service fetch a snapshot.
    fn grant(&self, request: &PinRequest) -> Result<(), CopyError> {
        let (root, nodes) = (&request.cid, request.nodes());
        let store = Store::open(self.caller.home.path(), "copy")?;
        let turn = store.keep_turn()?;
        let mut share = sharing::share(&store, root).map_err(failed)?;
        let peers = nodes.iter().flat_map(peer_of);
        let new: Vec<PeerId> = peers
            .filter(|peer| !share.public && share.peers.insert(*peer))
            .collect();
        if new.is_empty() {
            return Ok(());
        }
        // Written first, so that no crash leaves an access that nothing ends.
        let mut grants: Grants = read_json(&self.grants)?.unwrap_or_default();
        let granted = grants.entry(root.to_string()).or_default();
        granted.extend(new.iter().map(ToString::to_string));
        write_json(&self.grants, &grants)?;
        sharing::set_share(&store, root, &share).map_err(failed)?;
        drop(turn);
        self.announce(root, "with", &new)
    }

    /// Ends the access that [`Self::grant`] gave.
    fn revoke(&self, root: &Cid) -> Result<(), CopyError> {
        let mut grants: Grants = read_json(&self.grants)?.unwrap_or_default();
        let Some(granted) = grants.remove(&root.to_string()) else {
            return Ok(());
        };
        let peers: Vec<PeerId> = granted.iter().flat_map(|peer| peer.parse()).collect();
        let store = Store::open(self.caller.home.path(), "copy")?;
        let turn = store.keep_turn()?;
        let mut share = sharing::share(&store, root).map_err(failed)?;
        share.peers.retain(|peer| !peers.contains(peer));
        sharing::set_share(&store, root, &share).map_err(failed)?;
        write_json(&self.grants, &grants)?;
        drop(turn);
        self.announce(root, "without", &peers)
    }

    /// Tells the agent and the log about a changed share.
    fn announce(
        &self,
        root: &Cid,
        change: &'static str,
        peers: &[PeerId],
    ) -> Result<(), CopyError> {
        // If this fails, the agent finds the change itself within seconds.
        let _ = Client::connect(self.caller.home.path()).map(Client::refresh);
        let peers: Vec<String> = peers.iter().map(ToString::to_string).collect();
        self.caller.record(Event {
            subject: vec![*root],
            details: vec![(change, peers.join("\n"))],
            ..Event::success(Action::SHARE)
        })?;
        Ok(())
    }

    fn requests(&self, root: Option<&Cid>) -> Result<Vec<PinRequest>, CopyError> {
        let home = self.caller.home.peer_id();
        self.service.requests(&home, root).map_err(failed)
    }
}

impl Holder for ServiceHolder<'_> {
    fn test(&mut self) -> Result<Vec<String>, CopyError> {
        self.service.check().map_err(failed)?;
        let own = [
            Some("checks rely on the status that the service reports: its API returns no blocks"),
            self.origins().is_none().then_some(
                "the service fetches the blocks itself, but this home has no running agent",
            ),
            self.has_limit.then_some(
                "--limit has no effect on a pinning service: use `souverain agent run --limit-upload`",
            ),
        ];
        Ok(own.into_iter().flatten().map(str::to_owned).collect())
    }

    fn copy(&mut self, root: &Cid) -> Result<Copied, CopyError> {
        let (home, origins) = (self.caller.home.peer_id(), self.origins());
        let wait = origins
            .as_ref()
            .map_or(WAIT_WITHOUT_AGENT, |_| WAIT_WITH_AGENT);
        let origins = origins.unwrap_or_default();
        let request = self.service.request_pin(root, &home, &origins);
        let request = request.map_err(failed)?;
        if matches!(request.status, PinStatus::Queued | PinStatus::Pinning) {
            self.grant(&request)?;
        }
        let waited = self.service.wait(root, request, wait);
        // After other errors, the service continues to fetch.
        if matches!(waited, Ok(_) | Err(PinningError::Failed { .. })) {
            self.revoke(root)?;
        }
        waited.map(|_| Copied::default()).map_err(failed)
    }

    fn check(&mut self, roots: &[Cid], _depth: Depth) -> Result<Vec<Verdict>, CopyError> {
        let requests = self.requests(None)?;
        let verdict = |root: &Cid| {
            let own = requests.iter().filter(|request| request.cid == *root);
            match own.max_by_key(|request| request.status == PinStatus::Pinned) {
                Some(request) if request.status == PinStatus::Pinned => {
                    Verdict::Intact { kept_until: None }
                }
                Some(request) => Verdict::Failed(format!("its pin is {}", request.status)),
                None => Verdict::Failed("the service has no pin for it".to_owned()),
            }
        };
        Ok(roots.iter().map(verdict).collect())
    }

    fn fetch(&mut self, root: &Cid, into: &Store) -> Result<u64, CopyError> {
        let requests = self.requests(Some(root))?;
        let nodes = requests.iter().flat_map(PinRequest::nodes).collect();
        fetch_from_nodes(&self.caller, nodes, root, into)
    }

    fn release(&mut self, root: &Cid, _entry: u64) -> Result<(), CopyError> {
        self.revoke(root)?;
        match self.service.unpin(root, &self.caller.home.peer_id()) {
            Err(PinningError::NotPinned { .. }) => Ok(()),
            unpinned => unpinned.map_err(failed),
        }
    }
}
