//! Tenants whose ids no longer lead to their rows. Such an id may be that of another customer.

use delivery::{
    account::{Binding, RowChange},
    homes::is_same_id,
    roster::StopKind,
};
use operations::{
    Error, Session, Silent,
    binding::{self, Decided, Decision},
    plan,
    session::SessionOptions,
    text::Printable,
};

use crate::{
    ServeError, Service,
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

/// Returns a session in the home of the server, for reading the databases of its plans.
pub(crate) fn own_session(service: &Service) -> Session {
    let mut options = SessionOptions::default();
    options.home = Some(service.tenants.own_home.clone());
    Session::new(options, Silent)
}

/// Binds the tenants that have no row yet, or `only` one. After a failure, the next run does it.
pub(crate) fn bind(service: &Service, only: Option<&str>) {
    if let Err(error) = plan::bind_tenants(&own_session(service), only) {
        tracing::warn!(%error, "cannot bind new tenants to their rows before the next run");
    }
}

/// Does the same as [`bind`] for a command.
pub(crate) fn bind_or_warn(session: &Session, service: &Service, name: &str) -> Result<(), Error> {
    plan::bind_tenants(&own_session(service), Some(name)).or_else(|error| {
        let text = format!("cannot bind {name} to its row before the next run: {error}");
        session.caution("reuse-unseen", Printable(&text))
    })
}

/// Reads the row of a tenant now, and stops the tenant if it is another one.
pub(crate) fn check(service: &Service, name: &str) -> Result<()> {
    plan::check_tenant(&own_session(service), name).map_err(|error| unchecked(name, &error))
}

fn unchecked(name: &str, error: &Error) -> ServeError {
    // The cause can have the address of the database.
    tracing::error!(tenant = name, %error, "cannot read the row of the tenant");
    Refusal::Unavailable.with(
        "cannot check that the id of the tenant still leads to its row",
        "try again later, or pass only the name of the tenant; `souverain plan check` tells the operator the cause",
    )
}

/// Fails unless `id` certainly names a tenant that was found by the id in its home.
pub(crate) fn require_holder(service: &Service, tenant: &Tenant, id: &str) -> Result<()> {
    let roster = service.roster()?;
    roster.catch_up(&tenant.home)?;
    let known = roster
        .tenant(&tenant.name)?
        .filter(|known| known.path == tenant.home);
    // A home from a backup can have an id that the tenant has given up since.
    if known
        .and_then(|known| known.id)
        .is_some_and(|own| !is_same_id(&own, id))
    {
        return Err(Refusal::Conflict.with(
            "the home of a tenant has this id, but the roster has another one for it",
            "the operator decides: `souverain status` in the home of the server says how",
        ));
    }
    if tenant.account.id.as_deref() != Some(id)
        && !plan::is_spelling_of_tenant(&own_session(service), &tenant.name, id)
            .map_err(|error| unchecked(&tenant.name, &error))?
    {
        return Err(Refusal::Conflict.with(
            "a tenant has this id in another spelling, which can be that of another customer",
            "pass the id exactly as the tenant has it; two tenants cannot have ids such as 7 and 007",
        ));
    }
    Ok(())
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
