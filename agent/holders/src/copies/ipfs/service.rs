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

use super::{PinHolder, failed, fetch_from_nodes, unless_not_pinned};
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

pub struct ServiceHolder<'a> {
    caller: Caller<'a>,
    service: PinningService,
    has_limit: bool,
    /// File with the [`Grants`]; `None` for an unnamed holder, which gives nobody access.
    grants: Option<PathBuf>,
}

impl<'a> ServiceHolder<'a> {
    /// Uses a service that is no holder of the home.
    pub fn unnamed(caller: Caller<'a>, name: &ServiceName) -> Result<Self, CopyError> {
        let service = PinningService::open(caller.home.path(), name, caller.progress.stop.clone());
        Ok(Self {
            caller,
            service: service.map_err(failed)?,
            has_limit: false,
            grants: None,
        })
    }

    pub(in crate::copies) fn connect(
        caller: Caller<'a>,
        settings: &Settings,
        name: &ServiceName,
    ) -> Result<Self, CopyError> {
        Ok(Self {
            has_limit: settings.options.limit.is_some(),
            grants: Some(settings.directory(caller.home.path()).join("grants.json")),
            ..Self::unnamed(caller, name)?
        })
    }

    /// Returns the public addresses of the agent, or `None` if no agent answers.
    fn origins(&self) -> Option<Vec<String>> {
        let status = Client::connect(self.caller.home.path())?.status().ok()?;
        Some(pinning::origins(&status))
    }

    /// Lets the nodes of the service fetch a snapshot.
    fn grant(&self, request: &PinRequest) -> Result<(), CopyError> {
        let Some(path) = &self.grants else {
            return Ok(());
        };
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
        let mut grants: Grants = read_json(path)?.unwrap_or_default();
        let granted = grants.entry(root.to_string()).or_default();
        granted.extend(new.iter().map(ToString::to_string));
        write_json(path, &grants)?;
        sharing::set_share(&store, root, &share).map_err(failed)?;
        drop(turn);
        self.announce(root, "with", &new)
    }

    /// Ends the access that [`Self::grant`] gave.
    fn revoke(&self, root: &Cid) -> Result<(), CopyError> {
        let Some(path) = &self.grants else {
            return Ok(());
        };
        let mut grants: Grants = read_json(path)?.unwrap_or_default();
        let Some(granted) = grants.remove(&root.to_string()) else {
            return Ok(());
        };
        let peers: Vec<PeerId> = granted.iter().flat_map(|peer| peer.parse()).collect();
        let store = Store::open(self.caller.home.path(), "copy")?;
        let turn = store.keep_turn()?;
        let mut share = sharing::share(&store, root).map_err(failed)?;
        share.peers.retain(|peer| !peers.contains(peer));
        sharing::set_share(&store, root, &share).map_err(failed)?;
        write_json(path, &grants)?;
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

    /// Tests that the service answers, and accepts the token.
    pub fn check_token(&self) -> Result<(), CopyError> {
        self.service.check().map_err(failed)
    }

    /// Asks the service to fetch a snapshot from these addresses, and waits at most `wait` for the pin. Calls `on_accepted`
    /// before the wait. With a `wait` of zero, the returned request can be unfinished.
    pub fn pin<E: From<CopyError>>(
        &self,
        root: &Cid,
        origins: &[String],
        wait: Duration,
        on_accepted: impl FnOnce(&PinRequest) -> Result<(), E>,
    ) -> Result<PinRequest, E> {
        let request = self
            .service
            .request_pin(root, &self.caller.home.peer_id(), origins);
        let request = request.map_err(failed)?;
        if matches!(request.status, PinStatus::Queued | PinStatus::Pinning) {
            self.grant(&request)?;
        }
        on_accepted(&request)?;
        let waited = self.service.wait(root, request, wait);
        // After other errors, the service continues to fetch.
        if matches!(waited, Ok(_) | Err(PinningError::Failed { .. })) {
            self.revoke(root)?;
        }
        Ok(waited.map_err(failed)?)
    }

    /// Returns the requests of the home, for one root or for all, the latest first.
    pub fn requests(&self, root: Option<&Cid>) -> Result<Vec<PinRequest>, CopyError> {
        let home = self.caller.home.peer_id();
        self.service.requests(&home, root).map_err(failed)
    }
}

impl Holder for ServiceHolder<'_> {
    fn test(&mut self) -> Result<Vec<String>, CopyError> {
        self.check_token()?;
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
        let (origins, wait) = match self.origins() {
            Some(origins) => (origins, WAIT_WITH_AGENT),
            None => (Vec::new(), WAIT_WITHOUT_AGENT),
        };
        self.pin(root, &origins, wait, |_| Ok(()))
            .map(|_| Copied::default())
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
        self.unpin(root).or_else(unless_not_pinned)
    }
}

impl PinHolder for ServiceHolder<'_> {
    fn pins(&self) -> Result<Vec<Cid>, CopyError> {
        Ok(self
            .requests(None)?
            .iter()
            .map(|request| request.cid)
            .collect())
    }

    fn unpin(&self, root: &Cid) -> Result<(), CopyError> {
        self.service
            .unpin(root, &self.caller.home.peer_id())
            .map_err(failed)
    }
}
