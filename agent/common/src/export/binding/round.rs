//! Compares the hosted tenants with their rows in a round, and stops those that have lost them.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter, path,
    sync::{Mutex, MutexGuard, PoisonError},
};

use delivery::{
    Account, DeliveryError,
    account::{Binding, BoundRow, RowChange, RowLoss, State},
    homes, rollback,
    roster::{LostRow, Roster, Stop, StopKind, Tenant},
};
use owners::tenant::Census;
use snapshot::home::Home;

use super::{
    Bound, Doubts, Predecessors,
    doubts::{doubtful, strangers},
};
use crate::{Error, Session, export::Options, text::shell_quoted};

/// The bindings of all tenants in the directory of a plan, also of those that get no delivery in this round.
pub struct Bindings {
    /// `None` in a dry run.
    roster: Option<Roster>,
    session: [u8; 16],
    plan: String,
    /// Option by which a command in a hint finds the tenants, if it needs one.
    pub(crate) location: String,
    tenants: Vec<Bound>,
    /// Errors of the tenants that must get nothing, by their ids.
    refusals: Mutex<BTreeMap<String, Error>>,
    /// Names of the tenants for which the plan has never found a row, by their ids.
    absent: Mutex<BTreeMap<String, String>>,
}

impl Bindings {
    pub(crate) fn read(session: &Session, home: &Home, options: &Options) -> Result<Self, Error> {
        let roster = if options.dry_run {
            Roster::open_read_only(home.path())?
        } else {
            Roster::open(home.path())?
        };
        let mut listed = Vec::new();
        if let Some(directory) = homes::directory(home.path(), options.tenant.tenants.as_deref())? {
            listed = roster.for_round(&directory, &options.tenant.plan)?;
        }
        Self::of(session, roster, options, listed)
    }

    /// Returns the bindings of only some tenants.
    pub fn of(
        session: &Session,
        roster: Roster,
        options: &Options,
        listed: Vec<Tenant>,
    ) -> Result<Self, Error> {
        let plan = options.tenant.plan.clone();
        let mut location = String::new();
        if let Some(directory) = &options.tenant.tenants {
            let directory = path::absolute(directory)?;
            location = format!(" --tenants {}", shell_quoted(&directory.to_string_lossy()));
        }
        let mut tenants = Vec::new();
        let mut refusals = BTreeMap::new();
        for tenant in listed {
            let Some(id) = tenant.id.clone() else {
                continue;
            };
            match Binding::of(&tenant) {
                Ok(binding) => tenants.push(Bound {
                    id,
                    tenant,
                    binding,
                }),
                Err(error) => drop(refusals.insert(id, error.into())),
            }
        }
        Ok(Self {
            roster: (!options.dry_run).then_some(roster),
            session: session.id.into_bytes(),
            plan,
            location,
            tenants,
            refusals: Mutex::new(refusals),
            absent: Mutex::default(),
        })
    }

    /// Returns the ids of the tenants that are not stopped.
    pub(crate) fn ids(&self) -> Vec<String> {
        let open = self.tenants.iter().filter(|one| one.binding.loss.is_none());
        open.map(|one| one.id.clone()).collect()
    }

    /// Returns the column in which the plan has found the ids before.
    pub(crate) fn known_column(&self) -> Option<&str> {
        (self.tenants.iter())
            .find_map(|one| one.binding.rows.get(&self.plan)?.mark.column.as_deref())
    }

    /// Binds or stops each tenant, or `only` the one with an id. Durable on return.
    pub(crate) fn compare(
        &self,
        database: &str,
        census: &Census,
        only: Option<&str>,
    ) -> Result<(), Error> {
        // Tenants that are compared one by one have databases, and no rows.
        let predecessors = match only {
            Some(_) => Predecessors::default(),
            None => Predecessors::find(&self.tenants, &self.plan, database, census),
        };
        self.compare_with(&predecessors, database, census, only)
    }

    /// Does the same as `compare`, with predecessors that the caller has found among all tenants.
    pub fn compare_with(
        &self,
        predecessors: &Predecessors<'_>,
        database: &str,
        census: &Census,
        only: Option<&str>,
    ) -> Result<(), Error> {
        let strangers = match only {
            Some(_) => BTreeSet::new(),
            None => self.strangers(database, census, !self.has_consent(database)),
        };
        let mut changed = Vec::new();
        let mut stops = Vec::new();
        for bound in self
            .tenants
            .iter()
            .filter(|one| only.is_none_or(|id| id == one.id))
        {
            let mut binding = bound.binding.clone();
            let found = census.find(&bound.id).map(|row| BoundRow {
                database: database.to_owned(),
                mark: row.mark,
            });
            let is_stranger = binding.loss.is_none() && strangers.contains(bound.id.as_str());
            // A mistaken export must not stop the plans, because the end of that stop would count as consent.
            if is_stranger
                && self.plan.is_empty()
                && binding.rows.keys().any(|name| !name.is_empty())
            {
                let error = Error::failed(stranger_reason(&bound.id)).with_hint(
                    "check the address of the database; if it has the same customers, deliver it with a plan, whose first run lets you decide",
                );
                self.refusals().insert(bound.id.clone(), error);
                continue;
            }
            if binding.loss.is_none() {
                let plan = self.plan.clone();
                let database = database.to_owned();
                if let Some(row) = predecessors.row(bound, &plan, &database, census) {
                    let mut row = row.clone();
                    // Without a plan, only the database leads to the mark.
                    if plan.is_empty() {
                        row.database.clone_from(&database);
                    }
                    binding.rows.insert(plan.clone(), row);
                }
                // The new name must not replace the old one before the restore is confirmed.
                let rows = found.as_ref().zip(binding.mark(&plan, &database));
                if rows.is_some_and(|(row, mark)| row.mark.is_renamed(mark))
                    && self.went_back(&bound.tenant)
                {
                    binding.insist_on_names();
                }
                let change = bound.change(&plan, binding.mark(&plan, &database), census);
                if let Some(change) = change.or(is_stranger.then_some(RowChange::Replaced)) {
                    binding.loss = Some(RowLoss {
                        plan,
                        database,
                        change,
                    });
                } else if let Some(row) = found {
                    binding.bind(plan, row);
                } else {
                    let mut absent = self.absent.lock().unwrap_or_else(PoisonError::into_inner);
                    absent.insert(bound.id.clone(), bound.tenant.local_name().to_owned());
                }
            }
            let mut is_outdated = binding != bound.binding
                || (bound.tenant.row.is_none() && !binding.rows.is_empty());
            if let Some(loss) = &binding.loss {
                let known = bound.tenant.stop(StopKind::Row).cloned();
                let stop = known
                    .clone()
                    .unwrap_or_else(|| self.stop(bound, &binding, loss, census, is_stranger));
                let error = Error::failed(&stop.text).with_hint(&stop.hint);
                self.refusals().insert(bound.id.clone(), error);
                stops.extend(
                    known
                        .is_none()
                        .then_some((&bound.tenant, stop, loss.clone())),
                );
                is_outdated |= bound.tenant.stop(StopKind::Row).is_none()
                    || !Binding::read_copy(&bound.tenant.path).is_ok_and(|copy| copy == binding);
            }
            if is_outdated {
                changed.push((&bound.tenant, binding));
            }
        }
        if let Some(roster) = &self.roster {
            // If the process is killed between these two writes, the next round finds the loss, and adds its stop.
            let decided = Binding::store_findings(roster, &changed)?;
            stops.retain(|(tenant, ..)| !decided.contains(&tenant.name.as_str()));
            stops
                .iter()
                .try_for_each(|(tenant, stop, _)| roster.stop(&tenant.name, stop))?;
            for (tenant, _, loss) in &stops {
                // The stop holds without its entry.
                if let Err(error) = self.log_loss(tenant, loss) {
                    tracing::info!(%error, "cannot log the loss of a row");
                }
            }
        }
        Ok(())
    }

    /// Returns the doubts about all tenants. Changes nothing.
    pub(crate) fn doubts(&self, database: &str, census: &Census) -> Doubts {
        let mut strangers = self.strangers(database, census, false);
        strangers.extend(self.renamed_together(database, census));
        Doubts::find(
            self.tenants.iter(),
            &strangers,
            &self.plan,
            database,
            census,
        )
    }

    /// Returns the doubts that are new in this round, about the tenants that `compare` has admitted.
    pub(crate) fn first_doubts(&self, database: &str, census: &Census) -> Doubts {
        let renamed = self.renamed_together(database, census);
        let admitted = self.tenants.iter().filter(|one| {
            let is_new =
                !one.has_delivery_from(&self.plan, database) || renamed.contains(one.id.as_str());
            is_new && !self.is_stopped(&one.id)
        });
        Doubts::find(admitted, &renamed, &self.plan, database, census)
    }

    /// Returns the ids with new names at the same address, if most have them. That is a migration, or another database.
    fn renamed_together(&self, database: &str, census: &Census) -> BTreeSet<&str> {
        let open = self.tenants.iter().filter(|one| one.binding.loss.is_none());
        let renamed = strangers(open.clone(), census, |one| {
            let own = one
                .binding
                .rows
                .get(&self.plan)
                .filter(|row| row.database == database)?;
            census.likeness(&one.id, iter::once(&own.mark))
        });
        if renamed.len() > open.count() / 2 {
            renamed
        } else {
            BTreeSet::new()
        }
    }

    /// Returns true if the plan delivers from a database beside another one, and the operator has decided about each doubt.
    ///
    /// The consent is for the database, or else each new tenant would wait for it again.
    fn has_consent(&self, database: &str) -> bool {
        let has_both = |one: &Bound| {
            one.has_delivery_from(&self.plan, database)
                && one
                    .binding
                    .rows
                    .values()
                    .any(|row| row.database != database)
        };
        let is_open = |one: &Bound| {
            let loss = one.binding.loss.as_ref();
            !one.tenant.has_left && loss.is_some_and(|loss| loss.database == database)
        };
        self.tenants.iter().any(has_both) && !self.tenants.iter().any(is_open)
    }

    /// With `needs_evidence`, also returns the ids whose rows do not show that they are the same customers.
    fn strangers(&self, database: &str, census: &Census, needs_evidence: bool) -> BTreeSet<&str> {
        // A tenant that has lost its row elsewhere says nothing about this database.
        let voters = self.tenants.iter().filter(|one| {
            let loss = one.binding.loss.as_ref();
            loss.is_none_or(|loss| loss.database == database)
        });
        let likeness = |one: &Bound| one.likeness(&one.binding, &self.plan, database, census);
        if needs_evidence {
            doubtful(voters, census, likeness)
        } else {
            strangers(voters, census, likeness)
        }
    }

    /// Returns the ids that are not stopped. With a `database`, only those that the plan has bound there before.
    pub(crate) fn admitted(&self, database: Option<&str>) -> BTreeSet<&str> {
        let absent = self.absent.lock().unwrap_or_else(PoisonError::into_inner);
        let admitted = self.tenants.iter().filter(|one| {
            one.binding.loss.is_none()
                && !self.is_stopped(&one.id)
                && !absent.contains_key(&one.id)
                && database.is_none_or(|name| one.has_delivery_from(&self.plan, name))
        });
        admitted.map(|one| one.id.as_str()).collect()
    }

    pub(crate) fn is_stopped(&self, id: &str) -> bool {
        self.refusals().contains_key(id)
    }

    /// Fails unless the tenant of a home may get the rows with an id.
    pub(crate) fn admit(&self, home: &Home, id: &str) -> Result<(), Error> {
        if let Some(error) = self.refusals().get(id) {
            return Err(error.clone());
        }
        if State::read(home.path())?.id.as_deref() != Some(id) {
            return Err(Error::failed(
                "the id of the tenant has changed during the run",
            ));
        }
        Ok(())
    }

    /// Gives the error of a tenant that never had a row a hint with its name.
    pub(crate) fn explain(&self, id: &str, error: Error) -> Error {
        let absent = self.absent.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(name) = absent.get(id) else {
            return error;
        };
        let location = &self.location;
        error.with_hint(format!(
            "`souverain tenant suspend {name}{location}` pauses the tenant while it has no row; if its id is wrong, correct it with `souverain tenant set {name} --id VALUE{location}`"
        ))
    }

    /// Returns true if the home of a tenant is restored or copied, or cannot say so.
    fn went_back(&self, tenant: &Tenant) -> bool {
        let Ok(_visit) = store::backing::visit(&tenant.path) else {
            return true;
        };
        if self.roster.is_some() {
            delivery::state::ask_for_hosted(&tenant.path, self.session);
        }
        rollback::is_stopped(&tenant.path).unwrap_or(true)
    }

    fn log_loss(&self, tenant: &Tenant, loss: &RowLoss) -> Result<(), DeliveryError> {
        if tenant.has_left || tenant.defect.is_some() {
            return Ok(());
        }
        let home = Home::open(&tenant.path)?;
        delivery::state::ask_for_hosted(&tenant.path, self.session);
        Account::new(&home, self.session).log_loss(loss)
    }

    fn refusals(&self) -> MutexGuard<'_, BTreeMap<String, Error>> {
        self.refusals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn stop(
        &self,
        bound: &Bound,
        binding: &Binding,
        loss: &RowLoss,
        census: &Census,
        is_stranger: bool,
    ) -> Stop {
        let Bound { id, tenant, .. } = bound;
        let mark = binding.mark(&loss.plan, &loss.database);
        let rows = census.find(id).zip(mark);
        let lacks_names = rows.is_some_and(|(row, mark)| row.mark.lacks_names_of(mark));
        let reason = match loss.change {
            RowChange::Vanished => format!("the id {id:?} has vanished from the database"),
            RowChange::Replaced if is_stranger => stranger_reason(id),
            RowChange::Replaced if mark.is_none() => format!(
                "the id {id:?} seems to belong to another row, which was created after the tenant got this id"
            ),
            RowChange::Replaced if lacks_names => format!(
                "the row with the id {id:?} has another name or address than before the restore, so it can be that of a new customer"
            ),
            RowChange::Replaced => format!(
                "the id {id:?} now belongs to another row, with another primary key, UUID or time of creation"
            ),
            RowChange::Renamed => {
                let row = mark.and_then(|mark| census.follow(mark));
                let new = row.map_or("another id".to_owned(), |row| {
                    format!("the id {:?}", row.id)
                });
                let doubt = census
                    .blind_spot()
                    .map_or("", |_| ", but a new customer can have got that key");
                format!("the row with the primary key of {id:?} now has {new}{doubt}")
            }
        };
        let lost = LostRow {
            name: &tenant.name,
            location: &self.location,
            has_deliveries: tenant.plans.iter().any(|plan| plan.deliveries > 0),
            change: loss.change,
        };
        let mut stop = lost.stop(&reason);
        if is_stranger && loss.change == RowChange::Replaced && !loss.plan.is_empty() {
            let plan = &loss.plan;
            stop.hint = format!(
                "if the plan {plan} reads the database of other customers, correct it or run `souverain plan remove {plan}`, and only then `souverain tenant resume --all --accept-row`; otherwise, {}",
                stop.hint
            );
        }
        stop
    }
}

fn stranger_reason(id: &str) -> String {
    format!(
        "in a database at a new address, nothing rules out that the id {id:?} belongs to another row, with another name or among other customers"
    )
}
