//! The server's part of deliveries: ids, tickets, subscribers, promises, buckets and leaving.
//!
//! The state of each tenant is in its home, and the crate `delivery` changes it. `token` is `None` on the command line.

pub(crate) mod bucket;
pub(crate) mod leaving;
pub(crate) mod node;
pub mod restore;
pub mod rows;
pub(crate) mod state;
mod status;
pub(crate) mod terms;
pub(crate) mod tickets;
pub(crate) mod watch;
pub(crate) mod watched;

use std::time::Duration;

pub use delivery::Fingerprint;
use delivery::{
    Account, DeliveryError,
    account::Revoked,
    homes,
    roster::{self, Cause},
};
use snapshot::home::Home;

pub use self::status::{LeavingStatus, SubscriberState, SubscriberStatus, Via};
use crate::{
    Service,
    error::{Refusal, Result},
    tenants::{OWN_TENANT, Tenant, lock_file},
    time::seconds_in,
};

/// Ties a tenant to its rows.
pub(crate) fn set_id(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    id: &str,
) -> Result<()> {
    let _lock = lock_file(&service.path("tenants.lock"))?;
    // A tenant that has released this id gets its lost account back, but not the id.
    let released = service.roster()?.tenant(&tenant.name)?.filter(|known| {
        tenant.account.id.is_none()
            && known
                .released_id()
                .is_some_and(|old| homes::is_same_id(old, id))
    });
    let stored = released.and_then(|known| known.id);
    let id = stored.as_deref().unwrap_or(id);
    require_free_id(service, &tenant.name, id)?;
    with_account(service, token, tenant, |account| account.set_id(id))?;
    service.roster()?.catch_up(&tenant.home)?;
    if tenant
        .account
        .id
        .as_deref()
        .is_some_and(|old| !homes::is_same_id(old, id))
    {
        rows::unbind(service, &tenant.name)?;
    }
    Ok(())
}

/// Returns the tenants that have an id in any spelling, and are in the directory of the server or have lost their homes.
pub(crate) fn holders(service: &Service, id: &str) -> Result<Vec<roster::Tenant>> {
    let roster = service.roster()?;
    let directory = service
        .tenants_directory()
        .and_then(|path| path.canonicalize().ok());
    // A home can have been renamed or lost since the last refresh.
    for holder in roster.names_with_id(id)? {
        if let Some(known) = roster.tenant(&holder)? {
            roster.catch_up(&known.path)?;
        }
    }
    let mut found = Vec::new();
    for holder in roster.names_with_id(id)? {
        // Each directory has its own ids, but a lost home does not move with its directory.
        found.extend(roster.tenant(&holder)?.filter(|known| {
            known.path.parent() == directory.as_deref() || known.defect == Some(Cause::HomeGone)
        }));
    }
    Ok(found)
}

/// Fails if another tenant has an id, unless that one can release it. The caller holds `tenants.lock`.
pub(crate) fn require_free_id(service: &Service, name: &str, id: &str) -> Result<()> {
    let roster = service.roster()?;
    for known in holders(service, id)? {
        if known.local_name() == name {
            continue;
        }
        let holder = &known.name;
        if known.has_left && known.defect.is_none() {
            // The id can have a new row since the last run. If the database cannot be read, the id stays taken.
            let _ = rows::check(service, holder);
        }
        let is_here = known.defect != Some(Cause::HomeGone);
        let other = service.tenants.peek(known.local_name())?;
        let _visit = other.as_deref().map(Tenant::visit).transpose()?;
        let Some(other) = other.filter(|other| is_here && other.has_spare_id()) else {
            let hint = match known.defect {
                Some(_) => {
                    "its home is lost or damaged: `souverain status` in the home of the server says what to do"
                }
                None => "check the id: each tenant gets all rows that have its id",
            };
            return Err(
                Refusal::Conflict.with(format!("the id belongs to the tenant {holder}"), hint)
            );
        };
        delivery::account::Binding::retire_requests(&roster, holder)?;
        with_account(service, None, &other, |account| {
            account.release_id(&other.name)
        })?;
    }
    Ok(())
}

/// Lets the node that waits with this fingerprint have deliveries.
pub fn confirm(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    fingerprint: Fingerprint,
) -> Result<SubscriberStatus> {
    with_account(service, token, tenant, |account| {
        Ok(SubscriberStatus::from(&account.confirm(fingerprint)?))
    })
}

/// Ends a subscription or a request, and withdraws the keys that only this subscriber brought.
pub fn remove_subscriber(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    fingerprint: Fingerprint,
) -> Result<()> {
    with_account(service, token, tenant, |account| {
        account.remove_subscriber(fingerprint)
    })
}

/// Revokes the open tickets of a tenant, and refuses the requests that wait for a confirmation.
pub fn revoke_tickets(service: &Service, token: Option<&str>, tenant: &Tenant) -> Result<Revoked> {
    with_account(service, token, tenant, |account| account.revoke_tickets())
}

pub(crate) fn with_account<T>(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    work: impl FnOnce(Account<'_>) -> Result<T, DeliveryError>,
) -> Result<T> {
    if tenant.name == OWN_TENANT {
        return Err(Refusal::Conflict.with(
            "the home of the server gets no deliveries",
            "`souverain tenant invite NAME --id VALUE` adds a tenant that does",
        ));
    }
    let home = Home::open(&tenant.home)?;
    delivery::state::ask_for_hosted(&tenant.home, service.session());
    Ok(work(Account::new(&home, service.session()).by(token))?)
}

/// Parses a time such as `7d`. `what` names it in the error.
fn duration(text: &str, what: &str) -> Result<Duration> {
    let seconds = seconds_in(text).map(i64::unsigned_abs);
    seconds.map(Duration::from_secs).ok_or_else(|| {
        Refusal::Invalid.with(
            format!("the {what} is invalid"),
            "write a time such as 12h, 7d or 3mo",
        )
    })
}

impl Tenant {
    pub(crate) fn require_id(&self) -> Result<()> {
        match self.account.id {
            Some(_) => Ok(()),
            None => Err(self.unreadable().unwrap_or_else(|| {
                Refusal::Conflict.with(
                    "the tenant has no id, so it gets no deliveries",
                    format!(
                        "the operator can tie it to its rows with `souverain tenant set {} --id VALUE`",
                        self.name
                    ),
                )
            })),
        }
    }

    fn unreadable(&self) -> Option<crate::ServeError> {
        let problem = self.problem.clone()?;
        Some(crate::ServeError::Refused(Refusal::Conflict, problem))
    }
}
