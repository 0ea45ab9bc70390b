//! State that the rounds of one process share: the stamps, and the tenants that are being served.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use delivery::roster::{Current, Tenant};

use super::{
    patience::Durations,
    stamps::{Stamp, Stamps},
};

/// Texts by their codes.
pub(super) type Warnings = BTreeMap<&'static str, String>;

#[derive(Clone, Default)]
pub(super) struct SharedLedger(Arc<Mutex<Ledger>>);

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) stamps: Stamps,
    /// Unaccepted warnings of the last full pass, if this process has made it, and the time that it took.
    pub(super) warnings: Warnings,
    pub(super) pass_ms: u64,
    /// Tenants whose rows differed although the slot had not marked them yet.
    pub(super) suspects: BTreeSet<String>,
    /// True from the end of a full pass until a round has reported it.
    pub(super) has_passed: bool,
    pub(super) durations: Durations,
    /// Number of the newest round.
    round: u64,
    /// Number of the round during which the last work for each tenant has ended, or `None` while it goes on.
    served: BTreeMap<String, Option<u64>>,
    /// Time up to which the stamp of each tenant holds.
    as_of_ms: BTreeMap<String, u64>,
    /// Tenants whose time the roster does not have yet.
    unrecorded: BTreeSet<String>,
}

impl SharedLedger {
    pub(super) fn lock(&self) -> MutexGuard<'_, Ledger> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ledger {
    /// Returns the number of a new round. Call this before the round reads anything.
    pub(super) fn begin_round(&mut self) -> u64 {
        self.round += 1;
        self.round
    }

    /// Returns the stamp of the newest delivery of a plan.
    pub(super) fn stamp(&self, tenant: &Tenant, plan: &str) -> Option<&Arc<Stamp>> {
        let newest = tenant.plan(plan)?.cid.as_ref()?;
        self.stamps
            .of(&tenant.name)
            .filter(|stamp| stamp.root == *newest)
    }

    /// Returns true if all work for a tenant had ended before a round began. Only then has that round the newer state.
    pub(super) fn is_free(&self, tenant: &str, round: u64) -> bool {
        (self.served.get(tenant)).is_none_or(|ended| ended.is_some_and(|ended| ended < round))
    }

    pub(super) fn has_served(&self, tenant: &str) -> bool {
        self.served.contains_key(tenant)
    }

    /// Keeps all others from a tenant until [`Self::release`]. Returns false unless the tenant [is free](Self::is_free).
    pub(super) fn claim(&mut self, tenant: &str, round: u64) -> bool {
        let is_free = self.is_free(tenant, round);
        if is_free {
            self.served.insert(tenant.to_owned(), None);
        }
        is_free
    }

    pub(super) fn release(&mut self, tenant: &str) {
        self.served.insert(tenant.to_owned(), Some(self.round));
    }

    pub(super) fn as_of_ms(&self, tenant: &str) -> u64 {
        self.as_of_ms.get(tenant).copied().unwrap_or(0)
    }

    /// Notes that the delivery in the stamp of a tenant has all changes up to a time.
    pub(super) fn confirm(&mut self, tenant: &str, as_of_ms: u64) {
        self.as_of_ms.insert(tenant.to_owned(), as_of_ms);
        self.unrecorded.insert(tenant.to_owned());
    }

    /// Returns the confirmations since the last call.
    pub(super) fn take_current(&mut self) -> Vec<Current> {
        let tenants = std::mem::take(&mut self.unrecorded);
        let current = |tenant: String| {
            Some(Current {
                root: self.stamps.of(&tenant)?.root.parse().ok()?,
                as_of_ms: self.as_of_ms(&tenant),
                tenant,
            })
        };
        tenants.into_iter().filter_map(current).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_round_that_began_after_the_last_work_serves_a_tenant() {
        let mut ledger = Ledger::default();
        let slow = ledger.begin_round();
        let fast = ledger.begin_round();
        assert!(ledger.claim("acme", fast));
        let overlapping = ledger.begin_round();
        assert!(!ledger.claim("acme", overlapping));
        ledger.release("acme");
        assert!(!ledger.claim("acme", slow) && !ledger.claim("acme", overlapping));
        assert!(ledger.claim("bolt", slow));
        let later = ledger.begin_round();
        assert!(ledger.claim("acme", later));
    }
}
