//! Tenants whose ids no longer lead to their rows. Such an id may be that of another customer.

use delivery::{
    account::{Binding, RowChange},
    roster::StopKind,
};
use operations::{
    Error, Session,
    binding::{self, Decided, Decision},
};

use crate::{
    Service,
    error::{Refusal, Result},
    tenants::{Tenant, lock_file},
};

/// Ends the stops of the tenants with these names, or of all that the decision fits. `session` is that of the server's home.
pub fn decide(
    session: &Session,
    service: &Service,
    names: &[String],
    decision: &Decision,
    dry_run: bool,
) -> Result<Vec<Decided>, Error> {
    let _lock = lock_file(&service.path("tenants.lock"))?;
    service.roster()?;
    binding::decide(session, names, decision, dry_run)
}

/// Fails with the choices of the operator if a decision about the row of a tenant is open.
pub fn require_decided(service: &Service, name: &str) -> Result<(), Error> {
    let tenant = service
        .roster()?
        .tenant(name)?
        .filter(|tenant| !tenant.has_left);
    match tenant
        .as_ref()
        .and_then(|tenant| tenant.stop(StopKind::Row))
    {
        Some(stop) => Err(Error::failed(format!("{name}: {}", stop.text)).with_hint(&stop.hint)),
        None => Ok(()),
    }
}

/// Forgets the row of a tenant whose id was corrected before its first delivery.
pub(super) fn unbind(service: &Service, name: &str) -> Result<()> {
    let roster = service.roster()?;
    if let Some(tenant) = roster.tenant(name)? {
        roster.clear_stop(name, StopKind::Row)?;
        Binding::store(&roster, &[(&tenant, Binding::default())])?;
    }
    Ok(())
}

impl Tenant {
    pub(crate) fn row_change(&self) -> Result<Option<RowChange>> {
        Ok(Binding::of_home(&self.home)?.loss.map(|loss| loss.change))
    }

    /// Returns true if the tenant has left and lost its row, so that a new tenant can have its id.
    pub(crate) fn has_spare_id(&self) -> bool {
        self.account.left().is_some() && matches!(self.row_change(), Ok(Some(_)))
    }

    pub(crate) fn require_row(&self) -> Result<()> {
        match self.row_change()? {
            None => Ok(()),
            Some(_) => Err(Refusal::Conflict.with(
                "the id of the tenant no longer leads to its row",
                "the operator decides: `souverain status` in the home of the server says how",
            )),
        }
    }
}
