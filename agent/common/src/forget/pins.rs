//! Finds and removes the pins of forgotten snapshots in Kubo and at pinning services.

use std::collections::BTreeSet;

use cid::Cid;
use holders::{
    kubo::Kubo,
    pinning::{self, PinningService},
};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::home::Home;

use super::{Event, OnEvent};
use crate::{Error, Session, pin::KuboOptions, text::as_text};

/// Snapshots that other systems hold for this home.
pub(super) struct Pins {
    /// Pinned snapshots, according to the log.
    logged: BTreeSet<Cid>,
    kubo: Option<(Box<Kubo>, BTreeSet<Cid>)>,
    kubo_address: String,
    services: Vec<(String, PinningService, BTreeSet<Cid>)>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Unpinned {
    #[serde(serialize_with = "as_text")]
    pub cid: Cid,
    /// Names of pinning services, or `Kubo`.
    pub from: Vec<String>,
}

impl Pins {
    /// Finds the pins of `roots`. Asks the Kubo of `--backend`, and with `unpin` all pinning services of the home.
    pub(super) fn find(
        session: &Session,
        home: &Home,
        backend: &KuboOptions,
        unpin: bool,
        roots: &BTreeSet<Cid>,
    ) -> Result<Self, Error> {
        let peer = home.peer_id();
        let kubo = match backend.connect(session)? {
            Some(kubo) => {
                let pins = kubo.pins(&peer)?.into_iter().collect();
                Some((Box::new(kubo), pins))
            }
            None => None,
        };
        let known = match unpin {
            true => pinning::list(home.path())?,
            false => Vec::new(),
        };
        let mut services = Vec::new();
        for known in known {
            let stop = session.progress.stop.clone();
            let service = PinningService::open(home.path(), &known.name, stop)?;
            let requests = service.requests(&peer, None)?;
            let pins = requests.into_iter().map(|request| request.cid).collect();
            services.push((known.name.to_string(), service, pins));
        }
        Ok(Self {
            logged: tlog::pinned(home, roots)?,
            kubo,
            kubo_address: backend.holder().to_owned(),
            services,
        })
    }

    pub(super) fn contain(&self, root: &Cid) -> bool {
        self.logged.contains(root) || !self.places(root).is_empty()
    }

    /// Returns the names of the services that pin a snapshot, and `Kubo` if the node of `--backend` does.
    pub(super) fn places(&self, root: &Cid) -> Vec<String> {
        let kubo = self.kubo.iter().filter(|(_, pins)| pins.contains(root));
        let services = self.services.iter();
        let services = services.filter(|(_, _, pins)| pins.contains(root));
        kubo.map(|_| "Kubo".to_owned())
            .chain(services.map(|(name, ..)| name.clone()))
            .collect()
    }

    /// Removes the pins of these snapshots, at most as many as a log entry can name.
    ///
    /// Returns the snapshots that are still pinned at a place that was not asked.
    pub(super) fn remove(
        &self,
        session: &Session,
        home: &Home,
        roots: &[Cid],
        on_event: OnEvent<'_>,
    ) -> Result<Vec<Cid>, Error> {
        let peer = home.peer_id();
        let mut unpinned = BTreeSet::new();
        if roots.iter().any(|root| !self.places(root).is_empty()) {
            session.log_entry.begin(home, Action::UNPIN)?;
            let kubo = self.kubo.iter().map(|_| &self.kubo_address);
            for holder in kubo.chain(self.services.iter().map(|(name, ..)| name)) {
                session.log_entry.add_holder(holder);
            }
        }
        for root in roots {
            if let Some((kubo, _)) = self.kubo.as_ref().filter(|(_, pins)| pins.contains(root)) {
                kubo.unpin(root, &peer)?;
                unpinned.insert(*root);
            }
            for (_, service, pins) in &self.services {
                if pins.contains(root) {
                    service.unpin(root, &peer)?;
                    unpinned.insert(*root);
                }
            }
            if unpinned.contains(root) {
                session.log_entry.add_subject(root);
                let (cid, from) = (*root, self.places(root));
                on_event(Event::Unpinned(&Unpinned { cid, from }))?;
            }
        }
        session.log_entry.record_success()?;
        let left = self.logged.difference(&unpinned);
        Ok(left.filter(|root| roots.contains(root)).copied().collect())
    }
}
