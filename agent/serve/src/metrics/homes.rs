//! Metrics from the files of homes.

use std::{collections::HashMap, sync::Arc};

use network::control::{Client, SOCKET};
use system::Status;

use super::{catalogue, text::Metrics};
use crate::{
    Service, Time,
    deliveries::watch,
    error::Result,
    known_homes::HomeFigures,
    tenants::{OWN_TENANT, Tenant, figures::Figures},
};

/// Reads the figures of a home for later scrapes, if it only gets deliveries. Each scrape reads the other homes itself.
pub(crate) fn remember_home(service: &Service, tenant: &Arc<Tenant>) {
    // In a shared state, the digest has the figures.
    if watch::only_gets_deliveries(tenant) && !service.database.is_shared() {
        service
            .known_homes
            .insert(HomeFigures::read(tenant.clone()));
    } else {
        service.known_homes.remove(&tenant.name);
    }
}

impl HomeFigures {
    /// Returns the figures of one tenant or of all, in the order of their names.
    pub(super) fn matching(service: &Service, only: Option<&str>) -> Result<Vec<Arc<Self>>> {
        let known = only.map_or_else(|| service.known_homes.all(), |_| HashMap::new());
        let others = match service
            .tenants
            .matching(only, |name| !known.contains_key(name))
        {
            Ok(others) => Vec::from_iter(others),
            Err(error) if error.is_outage() => return Err(error),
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
        Ok(all)
    }

    fn read(tenant: Arc<Tenant>) -> Arc<Self> {
        // A home in a shared state has no disk and no agent, and need not be in the cache.
        let on_disk = Some(&tenant.home).filter(|_| tenant.revision.is_none());
        Arc::new(Self {
            device: on_disk.and_then(|home| Some(Status::of(home).ok()?.device)),
            figures: Figures::of(&tenant),
            has_socket: on_disk.is_some_and(|home| home.join(SOCKET).exists()),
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
        if let Some((size, cosigned)) = home.figures.log {
            self.add(&catalogue::LOG_ENTRIES, labels, Some(size));
            let age = cosigned.map(|time| (Time::now() - time).max(0));
            self.add(&catalogue::LOG_COSIGNATURE_AGE_SECONDS, labels, age);
        }
        for (holder, state, count) in &home.figures.copies {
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
