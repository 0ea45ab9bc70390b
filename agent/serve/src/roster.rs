//! Joins the homes that a server finds with the tenants that its roster knows.

use std::{collections::BTreeMap, sync::Arc};

use delivery::{
    account::State,
    roster::{self, Cause, Group, Roster, TenantStatus},
};

use crate::{
    Failure, Service,
    database::lock,
    error::Result,
    tenants::{Tenant, if_found},
};

/// All tenants of a server, also those whose homes are gone.
pub struct Listing {
    /// In the order of their names. A tenant without an id has no status.
    pub tenants: Vec<(Arc<Tenant>, Option<TenantStatus>)>,
    pub groups: Vec<Group>,
    pub notes: Vec<String>,
}

impl Service {
    /// Returns the roster. Only the first call catches up with the homes.
    pub fn roster(&self) -> Result<Roster> {
        let mut kept = lock(&self.tenants.roster);
        if let Some(roster) = &*kept {
            return Ok(roster.clone());
        }
        let roster = self.caught_up(Roster::open(&self.tenants.own_home)?)?;
        Ok(kept.insert(roster).clone())
    }

    /// Lists the tenants in the directory of the server, and with `is_everywhere` also those in the directories of its plans.
    pub fn list_tenants(&self, is_everywhere: bool) -> Result<Listing> {
        let home = &self.tenants.own_home;
        let roster = match self.tenants_directory() {
            // The disk can be full.
            Some(_) => Some(
                self.roster()
                    .or_else(|_| self.caught_up(Roster::open_read_only(home)?))?,
            ),
            None => Roster::current(home)?,
        };
        let overview = roster.map(|roster| roster.overview(tlog::now_ms()));
        let overview = overview.transpose()?.unwrap_or_default();
        let found = match self.tenants.all() {
            Err(error)
                if !error.is_outage()
                    && overview
                        .groups
                        .iter()
                        .any(|one| one.cause == Cause::HomeGone) =>
            {
                Vec::new()
            }
            found => found?,
        };
        let mut by_home =
            BTreeMap::from_iter(found.into_iter().map(|one| (one.home.clone(), (one, None))));
        for status in overview.tenants {
            let known = &status.tenant;
            if is_everywhere || known.path.parent() == self.tenants_directory() {
                let tenant = match by_home.remove(&known.path) {
                    Some((listed, _)) if listed.name == known.name => listed,
                    _ => if_found(self.tenants.load(&known.name, known.path.clone()))?
                        .unwrap_or_else(|| without_home(known)),
                };
                by_home.insert(known.path.clone(), (tenant, Some(status)));
            }
        }
        let mut tenants = Vec::from_iter(by_home.into_values());
        tenants.sort_by(|a, b| a.0.name.cmp(&b.0.name));
        Ok(Listing {
            tenants,
            groups: overview.groups,
            notes: overview.notes,
        })
    }

    /// Returns a tenant, even if its home is gone.
    pub fn tenant_to_remove(&self, name: &str) -> Result<Arc<Tenant>> {
        (self.tenants.find(name)).or_else(|missing| self.gone_tenant(name)?.ok_or(missing))
    }

    /// Returns a tenant that only the roster still has. Its `problem` says so.
    pub(crate) fn gone_tenant(&self, name: &str) -> Result<Option<Arc<Tenant>>> {
        let roster = self.roster()?;
        if let Some(known) = roster.tenant(name)? {
            roster.catch_up(&known.path)?;
        }
        let gone = (roster.tenant(name)?).filter(|one| one.defect == Some(Cause::HomeGone));
        Ok(gone.as_ref().map(without_home))
    }

    fn caught_up(&self, roster: Roster) -> Result<Roster> {
        match self.tenants_directory() {
            Some(directory) => roster.adopt(directory)?,
            None => roster.refresh()?,
        }
        Ok(roster)
    }
}

fn without_home(known: &roster::Tenant) -> Arc<Tenant> {
    let mut tenant = Tenant {
        name: known.name.clone(),
        home: known.path.clone(),
        has_key: known.has_key,
        account: State {
            id: known.id.clone(),
            ..State::default()
        },
        problem: known
            .obstacle()
            .map(|failure| Failure::from_parts(failure.text, failure.hint)),
        ..Tenant::default()
    };
    tenant.settings.suspended = known.is_suspended;
    Arc::new(tenant)
}
