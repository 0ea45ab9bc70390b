//! Ends the stops of tenants whose ids no longer lead to their rows, as the operator decides.

use std::collections::{BTreeMap, btree_map::Entry};

use common::{
    Error, ErrorCode, Session,
    export::binding::forget_sample,
    text::{Printable, tenants},
};
use delivery::{
    account::{Binding, BoundRow, RowChange, RowLoss},
    homes::is_same_id,
    roster::{Roster, StopKind, Tenant},
};
use owners::tenant::{Census, Likeness, RowMark, RowState};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::home::Home;

use crate::plan::{self, Plan};

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Decision {
    /// The tenant takes the id that its row has now.
    Follow,
    /// The row that has the id of the tenant now is its own.
    Accept,
    /// The row with this id is that of the tenant.
    Move(String),
}

/// Tenant that gets deliveries again.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Decided {
    pub tenant: String,
    pub id: String,
    pub former_id: String,
    /// Slug or name in the row that the tenant is now bound to.
    pub label: Option<String>,
}

/// Applies a decision to the tenants with these names, or to all stopped ones that it fits, and logs it in each home.
///
/// The session is that of the server. The caller keeps other commands from giving out ids meanwhile.
pub fn decide(
    session: &Session,
    names: &[String],
    decision: &Decision,
    dry_run: bool,
) -> Result<Vec<Decided>, Error> {
    let home = session.open_home()?;
    let roster = if dry_run {
        Roster::open_read_only(home.path())?
    } else {
        Roster::open(home.path())?
    };
    roster.refresh()?;
    let all = roster.tenants()?;
    let mut search = Search {
        session,
        decision,
        all: &all,
        renamed: all
            .iter()
            .filter_map(|tenant| Some((tenant, renamed_row(tenant)?)))
            .collect(),
        plans: plan::read(home.path())?,
        censuses: BTreeMap::new(),
    };
    let mut changes = if names.is_empty() {
        search.all_that_fit()?
    } else {
        search.named(names)?
    };
    let departed = search.make_room(&mut changes)?;
    warn_of_strangers(session, &changes)?;
    if !dry_run && !changes.is_empty() {
        session.logged(|| {
            session.log_entry.begin(&home, Action::CONFIG)?;
            for tenant in departed {
                Binding::retire_requests(&roster, &tenant.name)?;
                session
                    .account(&Home::open(&tenant.path)?)
                    .release_id(&tenant.name)?;
            }
            apply(session, &roster, decision, &changes)?;
            session.log_entry.record_success()
        })?;
    }
    Ok(changes.into_iter().map(|change| change.decided).collect())
}

struct Change<'a> {
    tenant: &'a Tenant,
    binding: Binding,
    decided: Decided,
    /// Name of the database in which the row was lost.
    database: String,
    /// True if the row has other names than the tenant has in another database.
    is_stranger: bool,
}

fn warn_of_strangers(session: &Session, changes: &[Change<'_>]) -> Result<(), Error> {
    let strangers = Vec::from_iter(changes.iter().filter(|change| change.is_stranger));
    let Some(first) = strangers.first() else {
        return Ok(());
    };
    session.caution("tenant", format!(
        "the plan that caused the stop still reads a database with other names for {}, such as {}; if these are other customers, remove the plan before its next run",
        tenants(strangers.len()), first.tenant.name
    ))
}

/// Finds the rows that a decision gives to the tenants.
struct Search<'a> {
    session: &'a Session,
    decision: &'a Decision,
    all: &'a [Tenant],
    /// Tenants whose rows have other ids now.
    renamed: Vec<(&'a Tenant, BoundRow)>,
    plans: Vec<Plan>,
    /// Name and tenants of the database of each plan that was read.
    censuses: BTreeMap<String, Result<(String, Census), Error>>,
}

impl<'a> Search<'a> {
    fn named(&mut self, names: &[String]) -> Result<Vec<Change<'a>>, Error> {
        let all = self.all;
        if let Some(name) = names
            .iter()
            .find(|name| all.iter().all(|one| one.name != **name))
        {
            return Err(
                Error::usage(format!("there is no tenant {} with an id", Printable(name)))
                    .with_code(ErrorCode::NoSuchTenant)
                    .with_hint("`souverain tenant list` prints the tenants"),
            );
        }
        let named = all.iter().filter(|one| names.contains(&one.name));
        let changes = named
            .map(|tenant| self.change(tenant))
            .collect::<Result<Vec<_>, _>>()?;
        // A restore can renumber all keys, so the operator has the last word.
        for doubt in changes.iter().filter_map(|change| self.doubt(change)) {
            self.session.caution("tenant", format!("{doubt}; unless the keys were renumbered, the next run delivers the data of another customer"))?;
        }
        Ok(changes)
    }

    /// Returns a warning if a change would give a tenant the row to which another tenant is bound.
    fn doubt(&self, change: &Change<'_>) -> Option<String> {
        if *self.decision == Decision::Follow {
            return None;
        }
        let Decided { tenant, id, .. } = &change.decided;
        let (owner, _) = self.renamed.iter().find(|(other, row)| {
            other.name != *tenant
                && self.censuses.values().flatten().any(|(database, census)| {
                    *database == row.database && census.compare(id, &row.mark) == RowState::Same
                })
        })?;
        Some(format!(
            "the id {id:?} of {tenant} leads to the row of the tenant {}",
            owner.name
        ))
    }

    fn all_that_fit(&mut self) -> Result<Vec<Change<'a>>, Error> {
        let mut changes = Vec::new();
        let mut errors = Vec::new();
        for tenant in self.all.iter().filter(|tenant| !tenant.has_left) {
            let Some(loss) = Binding::of(tenant)?.loss else {
                continue;
            };
            // After a swap of two slugs, each tenant would get the data of the other.
            if loss.change == RowChange::Renamed && *self.decision != Decision::Follow {
                errors.push(
                    Error::failed(format!(
                        "cannot resume {}: its row has another id",
                        tenant.name
                    ))
                    .with_hint("`souverain tenant resume --all --follow-row` gives each tenant the new id of its row"),
                );
                continue;
            }
            match self.change(tenant) {
                Ok(change) => match self.doubt(&change) {
                    Some(doubt) => errors.push(
                        Error::failed(format!("cannot resume {}: {doubt}", tenant.name))
                            .with_hint("`souverain status` says how to decide about each tenant"),
                    ),
                    None => changes.push(change),
                },
                Err(error) => errors.push(error),
            }
        }
        if changes.is_empty() && !errors.is_empty() {
            return Err(errors.swap_remove(0));
        }
        errors
            .iter()
            .try_for_each(|error| self.session.caution("tenant", error))?;
        Ok(changes)
    }

    /// Adds changes for the tenants that now have the wanted ids, so that they follow their rows too. Returns
    /// the departed tenants whose ids must be released.
    fn make_room(&mut self, changes: &mut Vec<Change<'a>>) -> Result<Vec<&'a Tenant>, Error> {
        let mut departed = Vec::new();
        let mut position = 0;
        while let Some(change) = changes.get(position) {
            let own = change.tenant;
            let id = change.decided.id.clone();
            position += 1;
            if id == change.decided.former_id {
                continue;
            }
            let taken = |other: &Tenant| {
                Error::failed(format!("cannot resume {}: the id {id:?} belongs to the tenant {}", own.name, other.name))
                    .with_hint("decide about that tenant first: `souverain status` says how; nothing was changed")
            };
            let is_neighbour =
                |other: &Tenant| other.name != own.name && other.path.parent() == own.path.parent();
            if let Some(rival) = changes
                .iter()
                .find(|one| is_neighbour(one.tenant) && is_same_id(&one.decided.id, &id))
            {
                return Err(taken(rival.tenant));
            }
            for other in self.all {
                let has_id = other.id.as_deref().is_some_and(|its| is_same_id(its, &id));
                if !has_id
                    || !is_neighbour(other)
                    || changes.iter().any(|one| one.tenant.name == other.name)
                {
                    continue;
                }
                if other.has_left && Binding::of(other)?.loss.is_some() {
                    departed.push(other);
                    continue;
                }
                let moved = self
                    .change(other)
                    .ok()
                    .filter(|moved| !is_same_id(&moved.decided.id, &id));
                changes.push(moved.ok_or_else(|| taken(other))?);
            }
        }
        Ok(departed)
    }

    fn change(&mut self, tenant: &'a Tenant) -> Result<Change<'a>, Error> {
        let name = &tenant.name;
        let refuse = |why: &str| Error::failed(format!("cannot resume {name}: {why}"));
        let mut binding = Binding::of(tenant)?;
        let (Some(loss), Some(former_id), false) =
            (binding.loss.take(), tenant.id.clone(), tenant.has_left)
        else {
            return Err(refuse("no decision about its row is open")
                .with_hint("`souverain tenant list` prints the state of each tenant"));
        };
        let mark = binding
            .mark(&loss.plan, &loss.database)
            .cloned()
            .unwrap_or_default();
        let decision = self.decision;
        let found = self.census(&loss, &binding, &mark)?;
        let id = match decision {
            Decision::Accept => former_id.clone(),
            Decision::Move(id) => id.clone(),
            Decision::Follow => {
                let row = found.and_then(|(_, census)| census.follow(&mark));
                let hint =
                    format!("name its new id with `souverain tenant resume {name} --id VALUE`");
                row.ok_or_else(|| {
                    refuse("no plan finds a row with its primary key").with_hint(hint)
                })?
                .id
                .clone()
            }
        };
        // Without a plan, the next export binds the tenant to the row that it finds.
        let mut bound = BoundRow {
            database: loss.database.clone(),
            mark: RowMark::default(),
        };
        let mut label = None;
        let mut is_stranger = false;
        if let Some((database, census)) = found {
            let row = census.find(&id).ok_or_else(|| {
                refuse(&format!("the database has no tenant with the id {id:?}")).with_hint(
                    format!("`souverain tenant leave {name}` lets it leave with its last delivery"),
                )
            })?;
            let others = binding
                .rows
                .values()
                .filter(|other| other.database != *database);
            is_stranger =
                census.likeness(&id, others.map(|other| &other.mark)) == Some(Likeness::Stranger);
            bound = BoundRow {
                database: database.clone(),
                mark: row.mark,
            };
            label = row.label;
        }
        for row in binding
            .rows
            .values_mut()
            .filter(|row| row.database == loss.database)
        {
            row.clone_from(&bound);
        }
        binding.rows.insert(loss.plan, bound);
        binding.restored_ms = None;
        binding
            .former_ids
            .retain(|former| *former != id && *former != former_id);
        binding
            .former_ids
            .extend((id != former_id).then(|| former_id.clone()));
        let decided = Decided {
            tenant: name.clone(),
            id,
            former_id,
            label,
        };
        Ok(Change {
            tenant,
            binding,
            decided,
            database: loss.database,
            is_stranger,
        })
    }

    /// Reads the database in which a row was lost, once. Returns `None` if no plan names it.
    fn census(
        &mut self,
        loss: &RowLoss,
        binding: &Binding,
        mark: &RowMark,
    ) -> Result<Option<&(String, Census)>, Error> {
        let reads_it = |plan: &&Plan| {
            let row = binding.rows.get(&plan.name);
            plan.delivers()
                && (plan.name == loss.plan || row.is_some_and(|row| row.database == loss.database))
        };
        let Some(plan) = self.plans.iter().find(reads_it) else {
            return Ok(None);
        };
        let read = match self.censuses.entry(plan.name.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let mut ids = Vec::from_iter(self.all.iter().filter_map(|one| one.id.clone()));
                if let Decision::Move(id) = self.decision {
                    ids.push(id.clone());
                }
                new.insert(
                    plan.export
                        .census(self.session, &ids, mark.column.as_deref()),
                )
            }
        };
        read.as_ref().map(Some).map_err(Error::clone)
    }
}

fn renamed_row(tenant: &Tenant) -> Option<BoundRow> {
    let binding = Binding::of(tenant).ok()?;
    let loss = binding
        .loss
        .as_ref()
        .filter(|loss| loss.change == RowChange::Renamed)?;
    Some(BoundRow {
        database: loss.database.clone(),
        mark: binding.mark(&loss.plan, &loss.database)?.clone(),
    })
}

/// Changes all ids before it ends any stop, so that a kill in the middle of a swap leaves both tenants stopped.
fn apply(
    session: &Session,
    roster: &Roster,
    decision: &Decision,
    changes: &[Change<'_>],
) -> Result<(), Error> {
    let verb = if *decision == Decision::Follow {
        "followed"
    } else {
        "accepted"
    };
    session.log_entry.add_detail("row", verb);
    for change in changes {
        session.log_entry.add_detail("tenants", &change.tenant.name);
        let home = Home::open(&change.tenant.path)?;
        session
            .account(&home)
            .decide_row(verb, &change.decided.id)?;
        forget_sample(&home, &change.database)?;
    }
    let moved = changes
        .iter()
        .filter(|one| one.decided.id != one.decided.former_id);
    let moves = Vec::from_iter(moved.map(|one| (one.tenant, &*one.decided.id)));
    Binding::move_requests(roster, &moves)?;
    // Until its binding is stored, the next round would stop a tenant again.
    for change in changes {
        roster.clear_stop(&change.tenant.name, StopKind::Row)?;
    }
    let bindings = changes
        .iter()
        .map(|change| (change.tenant, change.binding.clone()));
    Ok(Binding::store(roster, &Vec::from_iter(bindings))?)
}
