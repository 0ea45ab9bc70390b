//! Looks at the rows of tenants outside a run, because an id can change hands at any time.

use std::{collections::BTreeMap, path::Path};

use common::{
    Error, Session,
    export::binding::{Bindings, Bound, Predecessors, doubtful},
};
use delivery::{
    account::{Binding, BoundRow},
    homes,
    roster::{Roster, Tenant},
};

use super::Plan;

/// Binds the tenants that have no row yet, or `only` one of them. Stops nobody.
///
/// The session is that of the server. If a database cannot be read, the others still count.
pub fn bind_tenants(session: &Session, only: Option<&str>) -> Result<(), Error> {
    let server = session.home()?;
    let plans = plans_with_rows(&server)?;
    let roster = match only {
        _ if plans.is_empty() => None,
        Some(_) => Some(Roster::open(&server)?),
        None => Roster::current(&server)?,
    };
    let Some(roster) = roster else {
        return Ok(());
    };
    let tenants = match only {
        Some(name) => Vec::from_iter(roster.tenant(name)?),
        None => roster.tenants()?,
    };
    // Until the first delivery, the operator can correct the database or the column of a plan.
    let is_setup = only.is_none()
        && tenants
            .iter()
            .flat_map(|one| &one.plans)
            .all(|plan| plan.deliveries == 0);
    let mut open = Vec::from_iter(tenants.into_iter().filter_map(unstopped));
    open.retain(|one| is_setup || one.binding.rows.is_empty());
    let mut found = BTreeMap::<&str, Binding>::new();
    let mut result = Ok(());
    for plan in &plans {
        let served = plan.served(&server, &open)?;
        if served.is_empty() {
            continue;
        }
        let ids = Vec::from_iter(served.iter().map(|one| one.id.clone()));
        let (database, census) = match plan.export.census(session, &ids, None) {
            Ok(read) => read,
            Err(error) => {
                result = Err(error);
                continue;
            }
        };
        let predecessors =
            Predecessors::find(served.iter().copied(), &plan.name, &database, &census);
        // If most rows are the same, the database of the plan has moved, and was not a wrong one.
        let votes = served.iter().filter_map(|one| {
            let row = one
                .binding
                .rows
                .get(&plan.name)
                .filter(|row| row.database != database)?;
            Some(one.vote(row, &plan.name, &database, &census))
        });
        let has_moved = votes.sum::<i64>() > 0;
        // The next run of the plan decides about these tenants.
        let foreign = doubtful(served.iter().copied(), &census, |one| {
            let mut others = found
                .get(one.tenant.name.as_str())
                .unwrap_or(&one.binding)
                .clone();
            others
                .rows
                .retain(|name, _| *name != plan.name && plans.iter().any(|one| one.name == *name));
            one.likeness(&others, &plan.name, &database, &census)
        });
        for one in served {
            let Some(mark) = census.find(&one.id).map(|row| row.mark) else {
                continue;
            };
            let own = one.binding.rows.get(&plan.name).filter(|_| has_moved);
            let earlier = own.or_else(|| predecessors.row(one, &plan.name, &database, &census));
            let earlier = earlier
                .map(|row| &row.mark)
                .filter(|old| old.column == mark.column);
            let is_known =
                |row: &BoundRow| row.database == database && row.mark.column == mark.column;
            if !one.binding.rows.values().any(is_known)
                && !foreign.contains(one.id.as_str())
                && (one.change(&plan.name, earlier, &census).is_none()
                    || (only.is_some() && one.is_new()))
            {
                let database = database.clone();
                let binding = found
                    .entry(one.tenant.name.as_str())
                    .or_insert_with(|| one.binding.clone());
                binding.displaced = binding.displaced.take().or(binding.rows.remove(&plan.name));
                binding.bind(plan.name.clone(), BoundRow { database, mark });
            }
        }
    }
    let mut changed = Vec::new();
    for Bound { tenant, .. } in &open {
        // Skip tenants that a run or the operator has changed meanwhile.
        if let Some(binding) = found.remove(tenant.name.as_str())
            && roster
                .tenant(&tenant.name)?
                .is_some_and(|now| now.row == tenant.row && now.id == tenant.id)
        {
            changed.push((tenant, binding));
        }
    }
    Binding::store(&roster, &changed)?;
    result
}

/// Stops a tenant whose id leads to another row now. Fails if a database could show that, but none can be read.
pub fn check_tenant(session: &Session, name: &str) -> Result<(), Error> {
    let server = session.home()?;
    let roster = Roster::open(&server)?;
    let Some(bound) = roster.tenant(name)?.and_then(unstopped) else {
        return Ok(());
    };
    let rows = &bound.binding.rows;
    if !rows.is_empty() && !rows.values().any(|row| row.mark.has_facts()) {
        return Ok(());
    }
    let mut failure = None;
    let mut has_read = false;
    for plan in plans_with_rows(&server)? {
        if plan
            .served(&server, std::slice::from_ref(&bound))?
            .is_empty()
        {
            continue;
        }
        let column = rows
            .get(&plan.name)
            .and_then(|row| row.mark.column.as_deref());
        match plan
            .export
            .census(session, std::slice::from_ref(&bound.id), column)
        {
            Ok((database, census)) => {
                has_read = true;
                let mark = bound.binding.mark(&plan.name, &database);
                // Only all tenants together show whether a new plan reads a moved database.
                let mut all = Vec::new();
                if mark.is_none() && !rows.is_empty() {
                    all.extend(roster.tenants()?.into_iter().filter_map(unstopped));
                }
                let predecessors =
                    Predecessors::find(plan.served(&server, &all)?, &plan.name, &database, &census);
                let inherited = predecessors.row(&bound, &plan.name, &database, &census);
                let mark = mark.or(inherited.map(|row| &row.mark));
                // An id without a row cannot belong to another customer.
                if census.find(&bound.id).is_some()
                    && bound.change(&plan.name, mark, &census).is_some()
                {
                    let now = roster.tenant(name)?.filter(|now| now.id == bound.tenant.id);
                    return Bindings::of(session, roster, &plan.export, Vec::from_iter(now))?
                        .compare_with(&predecessors, &database, &census, None);
                }
            }
            // The database may be reachable only after the plan's `before` command.
            Err(_) if plan.before.is_some() => {}
            Err(_) if rows.is_empty() && bound.newest_ms().is_none() => {}
            Err(error) => failure = Some(error),
        }
    }
    failure.filter(|_| !has_read).map_or(Ok(()), Err)
}

/// Returns true if the databases take `id` for another spelling of the id of a tenant. As texts, `7` and `007` are two customers.
pub fn is_spelling_of_tenant(session: &Session, name: &str, id: &str) -> Result<bool, Error> {
    let server = session.home()?;
    let Some(bound) = Roster::open(&server)?.tenant(name)?.and_then(unstopped) else {
        return Ok(false);
    };
    let ids = [bound.id.clone(), id.to_owned()];
    let mut is_found = false;
    for plan in plans_with_rows(&server)? {
        if plan
            .served(&server, std::slice::from_ref(&bound))?
            .is_empty()
        {
            continue;
        }
        let (_, census) = plan.export.census(session, &ids, None)?;
        let [own, given] = ids.each_ref().map(|id| census.find(id).map(|row| row.id));
        if own != given {
            return Ok(false);
        }
        is_found |= own.is_some();
    }
    Ok(is_found)
}

impl Plan {
    /// Returns the tenants that are in the directory of the plan.
    fn served<'a>(&self, server: &Path, tenants: &'a [Bound]) -> Result<Vec<&'a Bound>, Error> {
        let directory = homes::directory(server, self.export.tenant.tenants.as_deref())?;
        let directory = directory.map(|path| path.canonicalize().unwrap_or(path));
        let is_served =
            |one: &&Bound| directory.is_none() || one.tenant.path.parent() == directory.as_deref();
        Ok(tenants.iter().filter(is_served).collect())
    }
}

/// Returns the plans that deliver from one live database.
fn plans_with_rows(server: &Path) -> Result<Vec<Plan>, Error> {
    let mut plans = super::read(server)?;
    plans.retain(|plan| {
        plan.delivers()
            && plan.export.tenant.from.is_none()
            && plan.export.database_pattern().is_none()
    });
    Ok(plans)
}

fn unstopped(tenant: Tenant) -> Option<Bound> {
    let id = tenant.id.clone().filter(|_| tenant.defect.is_none())?;
    let binding = Binding::of(&tenant)
        .ok()
        .filter(|binding| binding.loss.is_none())?;
    Some(Bound {
        id,
        tenant,
        binding,
    })
}
