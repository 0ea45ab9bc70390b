//! Metrics from the files of homes.

use std::{
    collections::HashMap,
    os::unix::fs::MetadataExt,
    sync::{Arc, Mutex},
};

use holders::copies::CopyState;
use network::control::{Client, SOCKET};

use super::{catalogue, text::Metrics, word};
use crate::{
    Service, Time, copies,
    database::lock,
    deliveries::watch,
    logs,
    tenants::{OWN_TENANT, Tenant},
};

/// Figures of one home at one time.
pub(super) struct HomeFigures {
    pub(super) tenant: Arc<Tenant>,
    pub(super) device: Option<u64>,
    /// Number of entries, and time of the newest cosignature. An unreadable log has its incident.
    log: Option<(u64, Option<Time>)>,
    /// Number of copies by holder and state.
    copies: Vec<(String, String, usize)>,
    has_socket: bool,
}

/// Figures of the homes that only get deliveries. The monitor keeps them current, so that a scrape opens none of these homes.
#[derive(Default)]
pub(crate) struct KnownHomes(Mutex<HashMap<String, Arc<HomeFigures>>>);

impl KnownHomes {
    pub(crate) fn refresh(&self, tenant: &Arc<Tenant>) {
        if watch::only_gets_deliveries(tenant) {
            let figures = HomeFigures::read(tenant.clone());
            lock(&self.0).insert(tenant.name.clone(), figures);
        } else {
            lock(&self.0).remove(&tenant.name);
        }
    }

    pub(crate) fn retain(&self, exists: impl Fn(&str) -> bool) {
        lock(&self.0).retain(|name, _| exists(name));
    }
}

impl HomeFigures {
    /// Returns the figures of one tenant or of all, in the order of their names.
    pub(super) fn matching(service: &Service, only: Option<&str>) -> Vec<Arc<Self>> {
        let known = only.map_or_else(|| lock(&service.known_homes.0).clone(), |_| HashMap::new());
        let others = match service
            .tenants
            .matching(only, |name| !known.contains_key(name))
        {
            Ok(others) => Vec::from_iter(others),
            // The metrics must report a lost disk, and not fail with it.
            Err(_) => Vec::from_iter(
                service
                    .tenants
                    .find(OWN_TENANT)
                    .ok()
                    .filter(|_| only.is_none()),
            ),
        };
        let mut all = Vec::from_iter(
            others
                .into_iter()
                .map(Self::read)
                .chain(known.into_values()),
        );
        all.sort_unstable_by(|a, b| a.tenant.name.cmp(&b.tenant.name));
        all
    }

    fn read(tenant: Arc<Tenant>) -> Arc<Self> {
        use CopyState::{Copied, Failed, Pending, Unconfirmed};

        let mut copies = Vec::new();
        for (name, records) in copies::records(&tenant) {
            for state in [Pending, Copied, Failed, Unconfirmed] {
                let listed = records.copies().filter(|(_, copy)| !copy.is_forgotten);
                let count = listed
                    .filter(|(_, copy)| records.state(copy) == state)
                    .count();
                copies.push((name.clone(), word(state), count));
            }
        }
        Arc::new(Self {
            device: tenant.home.metadata().ok().map(|found| found.dev()),
            log: logs::size_and_cosignature(&tenant.home).ok(),
            has_socket: tenant.home.join(SOCKET).exists(),
            copies,
            tenant,
        })
    }
}

impl Metrics {
    pub(super) fn add_home(&mut self, home: &HomeFigures) {
        let tenant = &home.tenant;
        let labels = &[tenant.name.as_str()];
        self.add(
            &catalogue::STORE_QUOTA_BYTES,
            labels,
            tenant.settings.quota.bytes,
        );
        if let Some((size, cosigned)) = home.log {
            self.add(&catalogue::LOG_ENTRIES, labels, Some(size));
            let age = cosigned.map(|time| (Time::now() - time).max(0));
            self.add(&catalogue::LOG_COSIGNATURE_AGE_SECONDS, labels, age);
        }
        for (holder, state, count) in &home.copies {
            self.add(
                &catalogue::HOLDER_COPIES,
                &[&tenant.name, holder, state],
                Some(*count),
            );
        }
        if home.has_socket {
            self.add_agent(tenant);
        }
    }

    fn add_agent(&mut self, tenant: &Tenant) {
        let labels = &[tenant.name.as_str()];
        if let Some(Ok(status)) = Client::connect(&tenant.home).map(Client::status) {
            self.add(&catalogue::PEERS, labels, Some(status.peers.len()));
            self.add(
                &catalogue::AGENT_SENT_BYTES,
                labels,
                Some(status.bytes_sent),
            );
            self.add(
                &catalogue::AGENT_RECEIVED_BYTES,
                labels,
                Some(status.bytes_received),
            );
            self.add_libp2p(
                tenant,
                &Client::connect(&tenant.home)
                    .and_then(|agent| agent.metrics().ok())
                    .unwrap_or_default(),
            );
        }
    }
}
