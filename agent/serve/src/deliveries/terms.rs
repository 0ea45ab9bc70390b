//! Chooses the promises and the addresses that the nodes of tenants find in their logs.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use delivery::{Promise, terms::Offer};

use super::{
    node::{self, Node},
    watch,
};
use crate::{Service, config::Config};

/// `url` is that of the listener.
pub(crate) fn offer(service: &Arc<Service>, node: &Node, url: &str) {
    let Some(server) = &node.server else {
        return;
    };
    let mut texts = node.announced(&service.config, url);
    texts.retain(|text| lasts(&service.config, url, text));
    let addresses = texts.iter().flat_map(|text| node::address(service, text));
    let shared = service.clone();
    server.terms.offer(Offer {
        addresses: addresses.collect(),
        promises: Box::new(move |home| promises(&shared, home).unwrap_or_default()),
    });
}

/// Returns true if an address stays the same after a restart. Announcing other addresses would add an entry to each log at each start.
fn lasts(config: &Config, url: &str, address: &str) -> bool {
    if !config.announce.is_empty() {
        return true;
    }
    // Several servers would replace each other's addresses.
    if store::backing::installed().is_some() && config.hosts.is_empty() {
        return false;
    }
    if address.starts_with('/') {
        return (config.p2p.iter()).any(|own| address.starts_with(&format!("{own}/")));
    }
    address != url || !config.listen.ends_with(":0")
}

/// Returns the promises for a home. Invalid plans or settings give none, and have their own incidents.
fn promises(service: &Service, home: &Path) -> Option<BTreeMap<String, Promise>> {
    let tenant = service.tenants.find(home.file_name()?.to_str()?).ok()?;
    watch::promises(service)
        .ok()
        .filter(|_| !tenant.settings.suspended)
}
