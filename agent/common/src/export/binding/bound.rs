//! Decides whether the id of a tenant still leads to its row.

use std::collections::{BTreeMap, BTreeSet};

use delivery::{
    account::{Binding, BoundRow, RowChange, tenure},
    roster::Tenant,
};
use owners::tenant::{Census, Likeness, RowMark, RowState};
use snapshot::clock::now_ms;

/// Time by which an operator may add a tenant before its row exists. No time zone has this offset.
const LEAD_MS: u64 = 90 * 60 * 1000;
/// Time within which the command that gives a tenant its id reads the row.
const COMMAND_MS: u64 = 60 * 1000;

pub struct Bound {
    pub id: String,
    pub tenant: Tenant,
    pub binding: Binding,
}

/// Plans whose bindings a new plan inherits, although its database has another address. Other plans may read an unrelated database.
#[derive(Default)]
pub struct Predecessors<'a> {
    /// Plans that have delivered, and promise nothing now.
    ended: BTreeSet<&'a str>,
    /// Plans that have at least half of their rows in the new database.
    alike: BTreeSet<&'a str>,
}

impl Bound {
    /// Returns the change of the tenant's row, if any. `mark` identifies the row that the plan expects.
    pub fn change(&self, plan: &str, mark: Option<&RowMark>, census: &Census) -> Option<RowChange> {
        let newest_ms = self.newest_ms();
        let Some(mark) = mark else {
            let own_ms = self.delivered_ms(plan);
            return match census.find(&self.id) {
                Some(row) => {
                    // A second database can get the row of a tenant at any time.
                    let is_first_database = self
                        .binding
                        .rows
                        .keys()
                        .all(|name| name == plan && !plan.is_empty());
                    let is_late = own_ms
                        .or(newest_ms)
                        .is_some_and(|time_ms| row.mark.is_created_after(time_ms))
                        || ((own_ms.is_some() || is_first_database)
                            && self.predates(plan, &row.mark, census));
                    is_late.then_some(RowChange::Replaced)
                }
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

    /// Compares the tenant's row with those in `binding`, if the database is new to it.
    pub fn likeness(
        &self,
        binding: &Binding,
        plan: &str,
        database: &str,
        census: &Census,
    ) -> Option<Likeness> {
        // A plan that was removed before its first delivery can have read a database for trials.
        let is_trial = |name: &str| {
            let record = self.tenant.plan(name);
            record.is_some_and(|one| one.promise.is_none() && one.deliveries == 0)
        };
        // An empty mark is the operator's consent to the next export without a plan.
        let is_known = binding.rows.iter().any(|(name, row)| {
            row.database == database
                && (name == plan || !is_trial(name))
                && (row.mark.column.is_some() || (name.is_empty() && plan.is_empty()))
        });
        // An earlier version has delivered without a binding.
        if is_known || (!binding.rows.contains_key(plan) && self.delivered_ms(plan).is_some()) {
            return None;
        }
        let rows = binding.rows.iter().filter(|(name, _)| !is_trial(name));
        // A schema can lack a row that marks it, and then only another database raises a doubt.
        if rows.clone().all(|(_, row)| row.database == database) {
            return None;
        }
        census.likeness(&self.id, rows.map(|(_, row)| &row.mark))
    }

    /// Returns true if the tenant has only just got its id, so that the present row is its own whatever time it has.
    pub fn is_new(&self) -> bool {
        self.newest_ms().is_none()
            && matches!(tenure::assigned_ms(&self.tenant.path), Ok(Some(time_ms)) if now_ms().abs_diff(time_ms) < COMMAND_MS)
    }

    /// Returns true if a plan has delivered to the tenant, and has last read its row in this database.
    pub(super) fn has_delivery_from(&self, plan: &str, database: &str) -> bool {
        let row = self.binding.rows.get(plan);
        let record = self.tenant.plan(plan);
        row.is_some_and(|row| row.database == database)
            && record.is_some_and(|one| one.delivered_ms.is_some())
    }

    pub fn newest_ms(&self) -> Option<u64> {
        let records = self.tenant.plans.iter();
        records.filter_map(|one| one.delivered_ms).max()
    }

    /// Returns true if a row was created after the first delivery, or without one, well after the tenant got its id.
    fn predates(&self, plan: &str, row: &RowMark, census: &Census) -> bool {
        row.has_time()
            && self
                .row_due_ms(plan)
                .is_some_and(|limit_ms| census.is_late(row, limit_ms))
    }

    /// Returns the time by which the tenant's own row existed. If the log cannot be read, the roster gives a later time.
    fn row_due_ms(&self, plan: &str) -> Option<u64> {
        let home = &self.tenant.path;
        if let Some(newest_ms) = self.newest_ms() {
            let first = tenure::first_delivery_ms(home, self.delivered_ms(plan).and(Some(plan)));
            return Some(first.ok().flatten().unwrap_or(newest_ms));
        }
        let promised = self.tenant.plans.iter().map(|one| one.promised_ms);
        let promised_ms = promised.filter(|time_ms| *time_ms > 0).min();
        let assigned_ms = tenure::assigned_ms(home).ok().flatten().or(promised_ms)?;
        Some(assigned_ms.saturating_add(LEAD_MS))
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

    /// Returns 1 if `census` seems to be of the database in which `row` was bound, -1 if not, and 0 without evidence.
    pub fn vote(&self, row: &BoundRow, plan: &str, database: &str, census: &Census) -> i64 {
        if self.has_row(row, census) {
            return 1;
        }
        // A young row in the same table is also what a moved database has after a reuse.
        let is_unexplained = census.find(&self.id).is_some_and(|now| {
            now.mark.column != row.mark.column
                || self.binding.mark(plan, database).is_some()
                || !self.predates(plan, &now.mark, census)
        });
        -i64::from(is_unexplained)
    }

    fn has_row(&self, row: &BoundRow, census: &Census) -> bool {
        census.compare(&self.id, &row.mark) == RowState::Same
    }
}

impl<'a> Predecessors<'a> {
    pub fn find(
        tenants: impl IntoIterator<Item = &'a Bound>,
        plan: &str,
        database: &str,
        census: &Census,
    ) -> Self {
        let mut ended = BTreeSet::new();
        let mut promised = BTreeSet::new();
        let mut votes = BTreeMap::<&str, i64>::new();
        let mut voters = BTreeMap::<&str, Vec<bool>>::new();
        for bound in tenants {
            for record in &bound.tenant.plans {
                if record.promise.is_some() {
                    promised.insert(record.plan.as_str());
                } else if record.deliveries > 0 && !record.plan.is_empty() {
                    ended.insert(record.plan.as_str());
                }
            }
            if bound.binding.loss.is_some() || census.find(&bound.id).is_none() {
                continue;
            }
            // Tenants that the plan has bound vote too, because another id can get its row in a later run.
            let own = bound.binding.mark(plan, database);
            for (name, row) in &bound.binding.rows {
                if row.database != database && own.is_none_or(|own| own.column == row.mark.column) {
                    *votes.entry(name.as_str()).or_default() +=
                        bound.vote(row, plan, database, census);
                    let is_same_table = census
                        .find(&bound.id)
                        .is_some_and(|now| now.mark.column == row.mark.column);
                    voters
                        .entry(name)
                        .or_default()
                        .push(own.is_none() && is_same_table);
                }
            }
        }
        // A single other row in the same table can as well be a new customer, so the operator decides.
        votes.retain(|name, lead| *lead >= 0 || voters[name] == [true]);
        Self {
            ended: &ended - &promised,
            alike: votes.into_keys().collect(),
        }
    }

    /// Returns the row with which a new plan compares the one that it finds.
    pub fn row<'b>(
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
