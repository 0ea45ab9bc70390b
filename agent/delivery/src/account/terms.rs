//! States what a node must know before its first delivery.

use std::collections::BTreeMap;

use protocol::log::entry::Action;

use super::Account;
use crate::{Address, DeliveryError, Promise, format::announcement};

/// Number of entries after which the addresses are stated again, so that no search reads the whole log.
const ANNOUNCEMENT_DISTANCE_MAX: u64 = 1 << 13;

impl Account<'_> {
    /// States the promises again, which a recovery of the key may have revoked. The next run names the log of rounds again.
    pub fn restate_terms(&self) -> Result<(), DeliveryError> {
        if self.state()?.promises.is_empty() {
            return Ok(());
        }
        self.change(|state| {
            state.rounds = None;
            let events = state.promises.iter().map(|(plan, (promise, _))| {
                self.event(Action::PROMISE, Promise::subjects(Some(*promise), plan))
            });
            self.record(events.collect())
        })
    }

    /// States the promises of the plans that have none yet.
    pub(crate) fn promise_missing(
        &self,
        promises: &BTreeMap<String, Promise>,
    ) -> Result<(), DeliveryError> {
        let state = self.state()?;
        if state.id.is_none() || state.leaving.is_some() {
            return Ok(());
        }
        let missing = promises.iter();
        let mut missing = missing.filter(|(plan, _)| !state.promises.contains_key(*plan));
        missing.try_for_each(|(plan, promise)| self.promise(plan, *promise))
    }

    /// States the addresses of the server, unless they are the newest ones in the log.
    pub(crate) fn announce(&self, addresses: &[Address]) -> Result<(), DeliveryError> {
        let subjects = announcement::subjects(addresses);
        let first = self
            .log()?
            .head()
            .size
            .saturating_sub(ANNOUNCEMENT_DISTANCE_MAX);
        let is_stated = || {
            let newest = tlog::pick_newest_since(self.home, &Action::ANNOUNCE, first, |entry| {
                Some(entry.subject == subjects)
            });
            newest.map(|is_same| is_same == Some(true))
        };
        if subjects.is_empty() || is_stated()? {
            return Ok(());
        }
        self.change(|_| {
            if is_stated()? {
                return Ok(());
            }
            self.record(vec![self.event(Action::ANNOUNCE, subjects.clone())])
        })
    }
}
