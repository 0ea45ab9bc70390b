//! Compares each delivery with the last good one of its plan.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{Subscription, kept_contents};
use crate::{
    Contents, DeliveryError, History, Table,
    format::contents::{Loss, Shrinkage},
    history::Delivery,
};

/// Last delivery before a routine loss of rows. Retention keeps it, because row counts cannot prove that the rows were unimportant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spared {
    pub plan: String,
    pub table: Table,
    pub root: String,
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

    pub fn shrinkage(
        &self,
        home: &Path,
        history: &History,
        delivery: &Delivery,
    ) -> Result<Shrinkage, DeliveryError> {
        let Some(good) = self.good_before(history, delivery) else {
            return Ok(Shrinkage::default());
        };
        let both =
            kept_contents(home, &delivery.contents)?.zip(kept_contents(home, &good.contents)?);
        Ok(both.map(|(new, old)| new.compare(&old)).unwrap_or_default())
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
        self.spared.retain(|one| {
            let now = contents
                .tables
                .iter()
                .find(|now| now.name == one.table.name);
            one.plan != *plan || now.is_none_or(|now| now.rows <= one.table.rows / 2)
        });
        if let Some(good) = self.good_before(history, delivery) {
            for Loss { table, .. } in routine {
                let is_it = |one: &Spared| one.plan == *plan && one.table.name == table.name;
                if !self.spared.iter().any(is_it) {
                    self.spared.push(Spared {
                        plan: plan.clone(),
                        table: table.clone(),
                        root: good.root.to_string(),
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
