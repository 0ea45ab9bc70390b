//! Drops what a subscriber knows of the frequent deliveries that it does not keep.

use std::{collections::HashSet, path::Path};

use snapshot::catalog;
use store::{Store, log::LogReader};

use super::Subscription;
use crate::{DeliveryError, History};

impl Subscription {
    /// Abridges the history, with the origin as its scope. The caller holds the lock of the subscriptions.
    pub fn abridge(&self, home: &Path, store: &Store) -> Result<(), DeliveryError> {
        let Some(log) = LogReader::open(&self.log_directory(home))? else {
            return Ok(());
        };
        let held: HashSet<_> = catalog::listed(store)?.iter().map(|one| one.root).collect();
        let mut named = self.mirrors.missed.clone();
        named.extend(self.mirrors.receipts.iter().map(|(seq, _)| *seq));
        named.extend(self.received.values().map(|one| one.seq));
        named.extend(self.good.values());
        History::abridged(home, &log)?.abridge(home, &log, self.origin(), |one| {
            one.seq >= self.handled || named.contains(&one.seq) || held.contains(&one.root)
        })
    }
}
