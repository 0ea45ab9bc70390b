//! Compares each delivery with the last good one of its plan.

use std::{collections::HashMap, path::Path};

use cid::Cid;
use serde::{Deserialize, Serialize};

use super::{Subscription, kept_contents};
use crate::{
    Contents, DeliveryError, History, Table,
    format::contents::{Loss, Shrinkage},
    history::Delivery,
};

/// Time for which the rules wait for a missed delivery. Without an end, each lasting gap would keep a delivery forever.
const GAP_WAIT_MS: u64 = 7 * 24 * 3_600_000;

/// Last delivery before a loss of rows. Retention keeps it, because row counts cannot prove that the rows were unimportant, or are back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spared {
    pub plan: String,
    pub table: Table,
    pub root: String,
    /// True if the loss was not routine, so that new rows do not make up for it.
    #[serde(default)]
    pub needs_consent: bool,
}

impl Subscription {
    /// Returns the last good delivery of the same plan, if it is an earlier one.
    #[must_use]
    pub fn good_before<'a>(
        &self,
        history: &'a History,
        delivery: &Delivery,
    ) -> Option<&'a Delivery> {
        let seq = (self.good.get(&delivery.plan)).filter(|seq| **seq < delivery.seq)?;
        history.deliveries.iter().find(|one| one.seq == *seq)
    }

    /// Returns the next delivery of the same plan that has arrived. The home keeps its list of tables even after the rules have forgotten it.
    pub fn arrived_after<'a>(
        &self,
        home: &Path,
        history: &'a History,
        delivery: &Delivery,
    ) -> Result<Option<&'a Delivery>, DeliveryError> {
        for one in &history.deliveries {
            if one.seq > delivery.seq
                && one.plan == delivery.plan
                && !self.mirrors.missed.contains(&one.seq)
                && kept_contents(home, &one.contents)?.is_some()
            {
                return Ok(Some(one));
            }
        }
        Ok(None)
    }

    /// Returns the last delivery of its plan before each one that was missed in the last days, and can still come and show a loss.
    #[must_use]
    pub fn before_gaps<'a>(&self, history: &'a History, now_ms: u64) -> Vec<&'a Delivery> {
        let mut last = HashMap::new();
        let mut found = Vec::new();
        for one in &history.deliveries {
            if !self.mirrors.missed.contains(&one.seq) {
                last.insert(&one.plan, one);
            } else if now_ms.abs_diff(one.time_ms) < GAP_WAIT_MS {
                found.extend(last.remove(&one.plan));
            }
        }
        found
    }

    pub fn shrinkage(
        &self,
        home: &Path,
        history: &History,
        delivery: &Delivery,
    ) -> Result<Shrinkage, DeliveryError> {
        let Some(good) = self.good_before(history, delivery) else {
            return Ok(Shrinkage::default());
        };
        compare(home, delivery, good)
    }

    /// Spares a delivery for the rows that a later one lacks, although it was not the last good one when that arrived.
    pub fn spare_between(
        &mut self,
        home: &Path,
        history: &History,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<(), DeliveryError> {
        let Shrinkage { lost, routine } = compare(home, later, earlier)?;
        let is_newer = |spared: &Spared| {
            let mut newer = history
                .deliveries
                .iter()
                .rev()
                .take_while(|one| one.seq > earlier.seq);
            spared
                .root
                .parse()
                .is_ok_and(|root: Cid| newer.any(|one| one.root == root))
        };
        for (losses, needs_consent) in [(lost, true), (routine, false)] {
            for Loss { table, .. } in losses {
                let is_it = |one: &Spared| one.plan == earlier.plan && one.table.name == table.name;
                // The table had filled again.
                self.spared.retain(|one| {
                    !is_it(one)
                        || one.needs_consent
                        || table.rows <= one.table.rows / 2
                        || is_newer(one)
                });
                // Otherwise a table that fills and empties all day would keep every second delivery.
                if !self
                    .spared
                    .iter()
                    .any(|one| is_it(one) && one.table.rows > table.rows / 2)
                {
                    self.spared.push(Spared {
                        plan: earlier.plan.clone(),
                        table,
                        root: earlier.root.to_string(),
                        needs_consent,
                    });
                }
            }
        }
        Ok(())
    }

    /// Compares two deliveries that have not arrived in turn, and spares the `earlier` one in place of the one before it.
    ///
    /// Returns the losses for which no delivery was spared yet.
    pub fn spare_late(
        &mut self,
        home: &Path,
        history: &History,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<Vec<Loss>, DeliveryError> {
        let Shrinkage { lost, routine } = compare(home, later, earlier)?;
        let root = earlier.root.to_string();
        let mut news = lost.clone();
        for one in self.spared.clone() {
            let is_it = |loss: &Loss| one.plan == earlier.plan && one.table.name == loss.table.name;
            let has_successor =
                lost.iter().any(is_it) || (!one.needs_consent && routine.iter().any(is_it));
            let is_replaced = has_successor && lasts_until(home, history, &one, earlier)?;
            if one.needs_consent && (is_replaced || one.root == root) {
                news.retain(|loss| !is_it(loss));
            }
            if is_replaced {
                self.spared.retain(|other| *other != one);
            }
        }
        self.spare_between(home, history, earlier, later)?;
        self.spare_for(earlier, &lost);
        Ok(news)
    }

    /// Spares the last good delivery for losses that are not routine.
    pub fn spare_for(&mut self, good: &Delivery, losses: &[Loss]) {
        for Loss { table, .. } in losses {
            let spared = Spared {
                plan: good.plan.clone(),
                table: table.clone(),
                root: good.root.to_string(),
                needs_consent: true,
            };
            if !self.spared.contains(&spared) {
                self.spared.push(spared);
            }
        }
    }

    /// Spares the last good delivery for a source that has only partly grown back, if a delivery since then has lacked data.
    pub fn spare_for_source(&mut self, good: &Delivery, name: String) {
        if self
            .received
            .get(&good.plan)
            .is_some_and(|newest| newest.seq > good.seq)
        {
            // No number of rows makes up for it.
            let table = Table {
                name,
                rows: u64::MAX,
            };
            self.spare_for(good, &[Loss { table, rows: None }]);
        }
    }

    /// Sets the baseline for later deliveries. For each table with a routine loss, spares one earlier
    /// delivery until the table has filled again.
    pub fn set_good(
        &mut self,
        history: &History,
        delivery: &Delivery,
        contents: &Contents,
        routine: &[Loss],
    ) {
        let plan = &delivery.plan;
        let good = self.good_before(history, delivery);
        self.spared.retain(|one| {
            let now = contents
                .tables
                .iter()
                .find(|now| now.name == one.table.name);
            let rows = now.map_or(0, |now| now.rows);
            let is_back = if one.needs_consent {
                // A repair brings all rows back at once. A table that fills by and by has other rows.
                rows >= one.table.rows && good.is_some_and(|good| good.root.to_string() == one.root)
            } else {
                rows > one.table.rows / 2
            };
            one.plan != *plan || !is_back
        });
        if let Some(good) = good {
            for Loss { table, .. } in routine {
                let is_it = |one: &Spared| one.plan == *plan && one.table.name == table.name;
                if !self.spared.iter().any(is_it) {
                    self.spared.push(Spared {
                        plan: plan.clone(),
                        table: table.clone(),
                        root: good.root.to_string(),
                        needs_consent: false,
                    });
                }
            }
        }
        self.good.insert(plan.clone(), delivery.seq);
    }

    /// Returns true if a plan has a newer delivery than its last good one.
    #[must_use]
    pub fn is_smaller(&self) -> bool {
        let mut good = self.good.iter();
        good.any(|(plan, seq)| (self.received.get(plan)).is_some_and(|newest| newest.seq > *seq))
    }
}

fn compare(home: &Path, later: &Delivery, earlier: &Delivery) -> Result<Shrinkage, DeliveryError> {
    let both = kept_contents(home, &later.contents)?.zip(kept_contents(home, &earlier.contents)?);
    Ok(both.map(|(new, old)| new.compare(&old)).unwrap_or_default())
}

/// Returns true if a spared delivery is older than `end`, and each up to that is known to have kept the rows of its table.
fn lasts_until(
    home: &Path,
    history: &History,
    spared: &Spared,
    end: &Delivery,
) -> Result<bool, DeliveryError> {
    let root = spared.root.parse::<Cid>().ok();
    let earlier = history
        .deliveries
        .iter()
        .filter(|one| one.plan == end.plan && one.seq < end.seq);
    let mut chain = earlier.skip_while(|one| Some(one.root) != root);
    let Some(first) = chain.next() else {
        return Ok(false);
    };
    let Some(before) = kept_contents(home, &first.contents)? else {
        return Ok(false);
    };
    for later in chain.chain([end]) {
        let Some(now) = kept_contents(home, &later.contents)? else {
            return Ok(false);
        };
        let Shrinkage { lost, routine } = now.compare(&before);
        if lost
            .iter()
            .chain(&routine)
            .any(|loss| loss.table.name == spared.table.name)
        {
            return Ok(false);
        }
    }
    Ok(true)
}
