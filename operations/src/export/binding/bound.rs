//! Decides whether the id of a tenant still leads to its row.

use std::collections::{BTreeMap, BTreeSet};

use delivery::{
    account::{Binding, BoundRow, RowChange},
    roster::Tenant,
};
use privacy::tenant::{Census, RowMark, RowState};

pub(crate) struct Bound {
    pub(crate) id: String,
    pub(crate) tenant: Tenant,
    pub(crate) binding: Binding,
}

/// Plans whose rows count for a new plan with another address. Other plans can read a second database, with rows of its own.
#[derive(Default)]
pub(super) struct Predecessors<'a> {
    /// Plans that have delivered, and promise nothing now.
    ended: BTreeSet<&'a str>,
    /// Plans that have at least half of their rows in the new database.
    alike: BTreeSet<&'a str>,
}

impl Bound {
    /// `mark` is the one that counts for the plan.
    pub(crate) fn change(
        &self,
        plan: &str,
        mark: Option<&RowMark>,
        census: &Census,
    ) -> Option<RowChange> {
        let records = self.tenant.plans.iter();
        let newest_ms = records.filter_map(|one| one.delivered_ms).max();
        let Some(mark) = mark else {
            let own_ms = self.delivered_ms(plan);
            return match census.find(&self.id) {
                Some(row) => row
                    .mark
                    .is_created_after(own_ms.or(newest_ms)?)
                    .then_some(RowChange::Replaced),
                // An earlier version has delivered without a binding.
                None => own_ms.map(|_| RowChange::Vanished),
            };
        };
        match census.compare(&self.id, mark) {
            RowState::Same => census
                .seems_new(&self.id, mark, newest_ms.or(self.binding.since_ms)?)
                .then_some(RowChange::Replaced),
            _ if census.follow(mark).is_some_and(|row| row.id != self.id) => {
                Some(RowChange::Renamed)
            }
            RowState::Vanished => Some(RowChange::Vanished),
            RowState::Replaced => Some(RowChange::Replaced),
        }
    }

    fn delivered_ms(&self, plan: &str) -> Option<u64> {
        // Each export without a plan can read another database.
        let counts = self.tenant.row.is_none() || !plan.is_empty();
        self.tenant.plan(plan).filter(|_| counts)?.delivered_ms
    }

    /// Returns the rows by their plans, if neither this plan nor its database knows the tenant.
    fn rows_elsewhere(&self, plan: &str, database: &str) -> Vec<(&str, &BoundRow)> {
        if self.binding.mark(plan, database).is_some() || self.delivered_ms(plan).is_some() {
            return Vec::new();
        }
        let rows = self.binding.rows.iter();
        rows.map(|(name, row)| (name.as_str(), row)).collect()
    }

    fn has_row(&self, row: &BoundRow, census: &Census) -> bool {
        census.compare(&self.id, &row.mark) == RowState::Same
    }
}

impl<'a> Predecessors<'a> {
    pub(super) fn find(tenants: &'a [Bound], plan: &str, database: &str, census: &Census) -> Self {
        let mut ended = BTreeSet::new();
        let mut promised = BTreeSet::new();
        let mut votes = BTreeMap::<&str, i64>::new();
        for bound in tenants {
            for record in &bound.tenant.plans {
                if record.promise.is_some() {
                    promised.insert(record.plan.as_str());
                } else if record.deliveries > 0 && !record.plan.is_empty() {
                    ended.insert(record.plan.as_str());
                }
            }
            for (name, row) in bound.rows_elsewhere(plan, database) {
                if bound.binding.loss.is_none() && census.find(&bound.id).is_some() {
                    *votes.entry(name).or_default() +=
                        if bound.has_row(row, census) { 1 } else { -1 };
                }
            }
        }
        votes.retain(|_, lead| *lead >= 0);
        Self {
            ended: &ended - &promised,
            alike: votes.into_keys().collect(),
        }
    }

    /// Returns the row with which a new plan compares the one that it finds.
    pub(super) fn row<'b>(
        &self,
        bound: &'b Bound,
        plan: &str,
        database: &str,
        census: &Census,
    ) -> Option<&'b BoundRow> {
        let mut rows = bound.rows_elsewhere(plan, database);
        // A second database need not have each tenant.
        rows.retain(|(name, _)| {
            self.ended.contains(*name)
                || (self.alike.contains(*name) && census.find(&bound.id).is_some())
        });
        let rows = rows.into_iter().map(|(_, row)| row);
        rows.max_by_key(|row| (row.mark.has_facts(), bound.has_row(row, census)))
    }
}
