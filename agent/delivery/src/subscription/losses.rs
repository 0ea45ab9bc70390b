//! Compares each delivery with the last good one of its plan.

use std::{collections::HashMap, path::Path};

use cid::Cid;
use serde::{Deserialize, Serialize};

use super::{Subscription, kept_contents};
use crate::{
    Contents, DeliveryError, Table, TenantLog, files,
    rules::{Delivery, Loss, Shrinkage, loss},
};

/// Number of deliveries after a gap whose sizes a home remembers. They can show a loss of files.
const AFTER_GAP_MAX: usize = 30;
/// Number of tables and sources that one warning names.
const NAMES_MAX: usize = 3;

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

impl Spared {
    /// Returns true if `table` names a whole source.
    #[must_use]
    pub fn is_for_source(&self) -> bool {
        self.table.rows == u64::MAX
    }

    /// Returns true if a later delivery has as many rows again. They can be others.
    #[must_use]
    pub fn is_refilled_in(&self, later: &Contents) -> bool {
        self.is_for_source() || rows_of(later, &self.table) >= self.table.rows
    }

    /// Lists the first few tables and sources for a warning.
    pub fn names<'a>(all: impl IntoIterator<Item = &'a Self>) -> String {
        let mut names = Vec::from_iter(all.into_iter().map(|one| one.table.name.as_str()));
        if names.len() > NAMES_MAX {
            names.truncate(NAMES_MAX);
            names.push("and more");
        }
        names.join(", ")
    }
}

impl Subscription {
    /// Returns the last good delivery of the same plan, if it is an earlier one.
    #[must_use]
    pub fn good_before<'a>(
        &self,
        history: &'a TenantLog,
        delivery: &Delivery,
    ) -> Option<&'a Delivery> {
        let seq = (self.good.get(&delivery.plan)).filter(|seq| **seq < delivery.seq)?;
        history.deliveries.iter().find(|one| one.seq == *seq)
    }

    /// Returns the next delivery of the same plan that has arrived. The home keeps its list of tables even after the rules have forgotten it.
    pub fn arrived_after<'a>(
        &self,
        home: &Path,
        history: &'a TenantLog,
        delivery: &Delivery,
    ) -> Result<Option<&'a Delivery>, DeliveryError> {
        let all = &history.deliveries;
        for one in &all[all.partition_point(|one| one.seq <= delivery.seq)..] {
            if one.plan == delivery.plan
                && self.is_passed(one)
                && !self.mirrors.missed.contains(&one.seq)
                && kept_contents(home, &one.contents)?.is_some()
            {
                return Ok(Some(one));
            }
        }
        Ok(None)
    }

    /// Returns the last delivery of the same plan that has arrived.
    #[must_use]
    pub fn before<'a>(
        &self,
        home: &Path,
        history: &'a TenantLog,
        delivery: &Delivery,
    ) -> Option<&'a Delivery> {
        let all = &history.deliveries;
        let mut earlier = all[..all.partition_point(|one| one.seq < delivery.seq)].iter();
        earlier.rfind(|one| one.plan == delivery.plan && self.has_arrived(home, one))
    }

    /// Returns false for a delivery that the node lacked, or has skipped as thinned.
    fn has_arrived(&self, home: &Path, delivery: &Delivery) -> bool {
        self.is_passed(delivery)
            && !self.mirrors.missed.contains(&delivery.seq)
            && !self.mirrors.lost.contains(&delivery.seq)
            && files::kept_path(home, &delivery.contents).exists()
    }

    /// Returns the first deliveries of its plan that have arrived after each gap, and after those for an earlier key.
    #[must_use]
    pub fn after_gaps<'a>(&self, home: &Path, history: &'a TenantLog) -> Vec<&'a Delivery> {
        let mut wanted = HashMap::new();
        let mut found = Vec::new();
        for one in &history.deliveries {
            let count = wanted.entry(&one.plan).or_default();
            if self.mirrors.missed.contains(&one.seq) || one.seq < self.mirrors.wanted_from() {
                *count = AFTER_GAP_MAX;
            } else if *count > 0 && self.has_arrived(home, one) {
                *count -= 1;
                found.push(one);
            }
        }
        found
    }

    /// Returns true if this delivery or a later one of its plan has arrived.
    #[must_use]
    pub fn is_passed(&self, delivery: &Delivery) -> bool {
        let newest = self.received.get(&delivery.plan);
        newest.is_some_and(|newest| newest.seq >= delivery.seq)
    }

    /// Returns the last delivery of its plan that has arrived before each gap. A missed delivery can come at any time, and show a loss.
    #[must_use]
    pub fn before_gaps<'a>(&self, home: &Path, history: &'a TenantLog) -> Vec<&'a Delivery> {
        let mut since_gap = HashMap::<_, Vec<_>>::new();
        let mut found = Vec::new();
        for one in &history.deliveries {
            let earlier = since_gap.entry(&one.plan).or_default();
            if !self.mirrors.missed.contains(&one.seq) {
                earlier.push(one);
            } else if self.is_passed(one) {
                let before = earlier.drain(..).rfind(|one| self.has_arrived(home, one));
                found.extend(before.filter(|before| !self.has_accepted_loss(before, one)));
            }
        }
        found
    }

    pub fn shrinkage(
        &self,
        home: &Path,
        history: &TenantLog,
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
        history: &TenantLog,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<(), DeliveryError> {
        let Shrinkage { lost, routine, .. } = compare(home, later, earlier)?;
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
        history: &TenantLog,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<Vec<Loss>, DeliveryError> {
        let Shrinkage { lost, routine, .. } = compare(home, later, earlier)?;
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

    /// Returns true if a delivery has arrived since the last `good` one, and so has lacked data.
    #[must_use]
    pub fn has_received_after(&self, good: &Delivery) -> bool {
        let newest = self.received.get(&good.plan);
        newest.is_some_and(|newest| newest.seq > good.seq)
    }

    /// Spares a delivery for a source until the tenant consents. Returns false if it was spared for that before.
    pub fn spare_source(&mut self, delivery: &Delivery, name: String) -> bool {
        // No number of rows makes up for it.
        let table = Table {
            name,
            rows: u64::MAX,
        };
        let count = self.spared.len();
        self.spare_for(
            delivery,
            &[Loss {
                table,
                rows: None,
                explanation: None,
            }],
        );
        self.spared.len() > count
    }

    /// Spares one earlier delivery for each table with a routine loss.
    pub fn spare_routine(&mut self, good: &Delivery, routine: &[Loss]) {
        for Loss { table, .. } in routine {
            let is_it = |one: &Spared| one.plan == good.plan && one.table.name == table.name;
            if !self.spared.iter().any(is_it) {
                self.spared.push(Spared {
                    plan: good.plan.clone(),
                    table: table.clone(),
                    root: good.root.to_string(),
                    needs_consent: false,
                });
            }
        }
    }

    /// Sets the baseline for later deliveries. For each table with a routine loss, spares one earlier
    /// delivery until the table has filled again.
    pub fn set_good(
        &mut self,
        history: &TenantLog,
        delivery: &Delivery,
        contents: &Contents,
        routine: &[Loss],
    ) {
        let plan = &delivery.plan;
        self.spared.retain(|one| {
            one.plan != *plan
                || one.needs_consent
                || rows_of(contents, &one.table) <= one.table.rows / 2
        });
        if let Some(good) = self.good_before(history, delivery) {
            self.spare_routine(good, routine);
        }
        self.good.insert(plan.clone(), delivery.seq);
    }

    /// Takes the newest delivery of each plan as good, whatever earlier ones have or would show.
    pub fn accept_newest(&mut self) {
        for (plan, newest) in &self.received {
            self.good.insert(plan.clone(), newest.seq);
            self.accepted.insert(plan.clone(), newest.seq);
        }
        self.spared.clear();
        self.mirrors.unaccepted.clear();
    }

    /// Returns true if the tenant has accepted a later delivery of the same plan.
    #[must_use]
    pub fn has_accepted(&self, delivery: &Delivery) -> bool {
        let accepted = self.accepted.get(&delivery.plan);
        accepted.is_some_and(|seq| *seq > delivery.seq)
    }

    /// Returns true if the tenant has accepted the loss of whatever the `earlier` delivery has, and the `later` one lacks.
    #[must_use]
    pub fn has_accepted_loss(&self, earlier: &Delivery, later: &Delivery) -> bool {
        self.has_accepted(later) && !self.mirrors.unaccepted.contains(&earlier.seq)
    }

    /// Returns the losses for which a delivery stays until the tenant consents.
    pub fn losses_after(&self, root: &Cid) -> impl Iterator<Item = &Spared> {
        let root = root.to_string();
        (self.spared.iter()).filter(move |one| one.needs_consent && one.root == root)
    }

    /// Returns the losses that wait for the tenant's consent, although the newest delivery of their plan is good.
    pub fn earlier_losses(&self) -> impl Iterator<Item = &Spared> {
        self.spared.iter().filter(|one| {
            let newest = self.received.get(&one.plan).map(|newest| &newest.seq);
            one.needs_consent && self.good.get(&one.plan) >= newest
        })
    }

    /// Returns true if a plan has a newer delivery than its last good one.
    #[must_use]
    pub fn is_smaller(&self) -> bool {
        let mut good = self.good.iter();
        good.any(|(plan, seq)| (self.received.get(plan)).is_some_and(|newest| newest.seq > *seq))
    }
}

fn rows_of(contents: &Contents, table: &Table) -> u64 {
    let now = contents.tables.iter().find(|now| now.name == table.name);
    now.map_or(0, |now| now.rows)
}

fn compare(home: &Path, later: &Delivery, earlier: &Delivery) -> Result<Shrinkage, DeliveryError> {
    let both = kept_contents(home, &later.contents)?.zip(kept_contents(home, &earlier.contents)?);
    Ok(both.map(|(new, old)| loss(&old, &new)).unwrap_or_default())
}

/// Returns true if a spared delivery is older than `end`, and each up to that is known to have kept the rows of its table.
fn lasts_until(
    home: &Path,
    history: &TenantLog,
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
        let Shrinkage { lost, routine, .. } = loss(&before, &now);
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
