//! Keeps what a subscriber knows of frequent deliveries to those that it holds, or can still get.

use std::{
    collections::{BTreeSet, HashSet},
    path::Path,
};

use snapshot::catalog;
use store::{Store, log::LogReader};

use super::Subscription;
use crate::{DeliveryError, History, files};

impl Subscription {
    /// Returns the [abridged](History::abridged) history in the copy of the log, which is empty before the first answer.
    pub fn history(&self, home: &Path) -> Result<History, DeliveryError> {
        let log = LogReader::open(&self.log_directory(home))?;
        log.map_or(Ok(History::default()), |log| Ok(self.skim(home, &log)?.0))
    }

    /// Abridges the history, with the origin as its scope. The caller holds the lock of the subscriptions.
    pub fn abridge(&self, home: &Path, store: &Store) -> Result<(), DeliveryError> {
        let Some(log) = LogReader::open(&self.log_directory(home))? else {
            return Ok(());
        };
        let held: HashSet<_> = catalog::listed(store)?.iter().map(|one| one.root).collect();
        let named = self.named();
        self.skim(home, &log)?
            .0
            .abridge(home, &log, self.origin(), |one| {
                one.seq >= self.handled || named.contains(&one.seq) || held.contains(&one.root)
            })
    }

    pub(crate) fn skim(
        &self,
        home: &Path,
        log: &LogReader,
    ) -> Result<(History, bool), DeliveryError> {
        let named = self.named();
        // The list of tables comes and goes with its delivery, and needs no lock of the store.
        History::skim(home, log, |one| {
            named.contains(&one.seq) || files::kept_path(home, &one.contents).exists()
        })
    }

    /// Returns the indexes of the deliveries to which the state refers.
    fn named(&self) -> BTreeSet<u64> {
        let mut named = self.mirrors.missed.clone();
        named.extend(self.mirrors.receipts.iter().map(|(seq, _)| *seq));
        named.extend(self.received.values().map(|one| one.seq));
        named.extend(self.good.values());
        named
    }
}
