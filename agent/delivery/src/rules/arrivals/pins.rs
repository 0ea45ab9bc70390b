//! The deliveries that a subscriber keeps, whatever its rules say.

use std::collections::{BTreeSet, HashSet};

use cid::Cid;
use snapshot::catalog::ListedSnapshot;

use super::{Arrival, Arrivals, Gap};
use crate::{
    TenantLog,
    rules::{Keep, Pin},
};

impl Arrivals {
    /// Returns the pins. The node has yet to ask for the deliveries from the index `handled` on.
    #[must_use]
    pub fn pins(&self, log: &TenantLog, handled: u64, held: &[ListedSnapshot]) -> Vec<Pin> {
        let mut all = Vec::new();
        let mut pin = |root: Option<Cid>, reason| all.extend(root.map(|root| Pin { root, reason }));

        for series in self.0.values() {
            for spared in &series.verdict.spared {
                let reason = Keep::FormerData(spared.part.name().to_owned());
                pin(log.kept_for(spared.seq, held), reason);
            }
            if let Some(good) = series.verdict.good.filter(|_| series.is_smaller()) {
                pin(log.kept_for(good, held), Keep::LastGood);
            }
        }
        for arrival in self.before_gaps(log, handled) {
            pin(arrival.root.parse().ok(), Keep::BeforeGap);
        }
        all
    }

    /// Returns the last arrival before each missing delivery that could show a loss: one that can still come, or that the server has lost.
    #[must_use]
    pub fn before_gaps(&self, log: &TenantLog, handled: u64) -> Vec<&Arrival> {
        let mut seen = BTreeSet::new();
        let mut found = Vec::new();
        for delivery in &log.deliveries {
            let is_in_doubt = match self.gap(delivery) {
                Some(Gap::Open) => true,
                // The rules of the server keep the deliveries that show a loss.
                Some(Gap::Closed) if !delivery.is_forgotten => true,
                Some(Gap::Closed) | None => delivery.seq >= handled,
            };
            if is_in_doubt
                && self.has_reached(delivery)
                && let Some(series) = self.0.get(&delivery.plan)
                && let Err(next) = series.place(delivery.seq)
                && let Some(before) = series.arrivals[..next].last()
                && !series.covers(before.seq, delivery.seq)
                && seen.insert(before.seq)
            {
                found.push(before);
            }
        }
        found
    }
}

impl TenantLog {
    /// Returns the delivery with an index or, if the tenant has forgotten that by name, the last good one before it.
    #[must_use]
    pub fn kept_for(&self, seq: u64, held: &[ListedSnapshot]) -> Option<Cid> {
        let own = self.delivery(seq)?;
        if held.iter().any(|one| one.root == own.root) {
            return Some(own.root);
        }

        let good = held.iter().filter(|one| one.is_good());
        let good: HashSet<Cid> = good.map(|one| one.root).collect();
        let mut earlier = self.deliveries.iter().filter(|one| one.seq < seq);
        let substitute = earlier.rfind(|one| one.plan == own.plan && good.contains(&one.root));
        substitute.map(|one| one.root)
    }
}
