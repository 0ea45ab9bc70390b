//! Figures that the monitor reads from homes, and keeps for the metrics.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use crate::{
    database::lock,
    tenants::{Tenant, figures::Figures},
};

/// Figures of one home at one time.
pub(crate) struct HomeFigures {
    pub(crate) tenant: Arc<Tenant>,
    pub(crate) device: Option<u64>,
    pub(crate) figures: Figures,
    pub(crate) has_socket: bool,
}

/// Figures of the homes that only get deliveries. The monitor keeps them current, so that a scrape opens none of these homes.
#[derive(Default)]
pub(crate) struct KnownHomes(Mutex<HashMap<String, Arc<HomeFigures>>>);

impl KnownHomes {
    pub(crate) fn all(&self) -> HashMap<String, Arc<HomeFigures>> {
        lock(&self.0).clone()
    }

    pub(crate) fn insert(&self, figures: Arc<HomeFigures>) {
        lock(&self.0).insert(figures.tenant.name.clone(), figures);
    }

    pub(crate) fn remove(&self, name: &str) {
        lock(&self.0).remove(name);
    }

    pub(crate) fn retain(&self, exists: impl Fn(&str) -> bool) {
        lock(&self.0).retain(|name, _| exists(name));
    }
}
