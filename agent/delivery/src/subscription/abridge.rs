//! Keeps what a subscriber knows of frequent deliveries to those that it holds, or can still get.

use std::{collections::HashSet, path::Path};

use snapshot::catalog;
use store::{Store, log::LogReader};

use super::Subscription;
use crate::{DeliveryError, TenantLog, files, rules::Delivery};

impl Subscription {
    /// Returns the [abridged](TenantLog::abridged) history in the copy of the log, which is empty before the first answer.
    pub fn history(&self, home: &Path) -> Result<TenantLog, DeliveryError> {
        let log = LogReader::open(&self.log_directory(home))?;
        log.map_or(Ok(TenantLog::default()), |log| Ok(self.skim(home, &log)?.0))
    }

    /// Abridges the history, with the origin as its scope. The caller holds the lock of the subscriptions.
    pub fn abridge(&self, home: &Path, store: &Store) -> Result<(), DeliveryError> {
        let Some(log) = LogReader::open(&self.log_directory(home))? else {
            return Ok(());
        };
        let held: HashSet<_> = catalog::listed(store)?.iter().map(|one| one.root).collect();
        let is_named = self.names();
        self.skim(home, &log)?
            .0
            .abridge(home, &log, self.origin(), |one| {
                one.seq >= self.handled || is_named(one) || held.contains(&one.root)
            })
    }

    pub(crate) fn skim(
        &self,
        home: &Path,
        log: &LogReader,
    ) -> Result<(TenantLog, bool), DeliveryError> {
        let is_named = self.names();
        // The list of tables comes and goes with its delivery, and needs no lock of the store.
        TenantLog::skim(home, log, |one| {
            is_named(one)
                || (one.seq >= self.handled && !one.is_thinned())
                || files::kept_path(home, &one.contents).exists()
        })
    }

    /// Returns a test for the deliveries to which the state refers.
    fn names(&self) -> impl Fn(&Delivery) -> bool {
        let receipts = self.mirrors.receipts.iter();
        let mut named: HashSet<u64> = receipts.map(|(seq, _)| *seq).collect();
        for series in self.arrivals.0.values() {
            named.extend(series.gaps.keys());
            named.extend(series.arrivals.iter().map(|arrival| arrival.seq));
        }
        move |one| named.contains(&one.seq)
    }
}
