//! Adds all tenants of a database for the operator.

use operations::{Error, Session, text::Printable};

use super::{Location, tenants::Changes, with_hint};
use crate::{
    enrolment::{self, FoundTenant},
    tenants::TenantSettings,
};

#[derive(Debug)]
pub struct Options<'a> {
    pub location: &'a Location,
    pub plan: &'a str,
    pub name_by_id: bool,
    pub dry_run: bool,
    /// Limits of each new tenant.
    pub changes: &'a Changes,
}

/// Adds the tenants that the server lacks. If some are refused, adds the others before it fails.
pub fn run(
    session: &Session,
    options: &Options<'_>,
    on_added: &mut dyn FnMut(&FoundTenant) -> Result<(), Error>,
) -> Result<(), Error> {
    let service = options.location.open(session)?;
    let settings = options.changes.apply(TenantSettings::default())?;
    let found = enrolment::find(session, &service, options.plan, options.name_by_id)?;
    let count = found.new.len();
    let mut refused = 0;
    for mut tenant in found.new {
        session.stop_if_interrupted()?;
        if !options.dry_run {
            tenant.add(&service, None, &settings)?;
        }
        if let Some(failure) = &tenant.failure {
            refused += 1;
            let text = format!(
                "{} (id {:?}): {}",
                tenant.name,
                tenant.id,
                with_hint(failure)
            );
            session.warn("tenant-invalid", Printable(&text))?;
        } else {
            on_added(&tenant)?;
        }
    }
    if refused > 0 {
        return Err(
            Error::failed(format!("cannot add {refused} of {count} new tenants"))
                .with_hint("the others are added; correct the ids, and run this command again"),
        );
    }
    session.note(format!(
        "new tenants: {count}; already on this server: {}",
        found.known
    ));
    if count > 0 && !options.dry_run {
        session.note(
            "`souverain tenant invite NAME` prints the ticket with which a tenant sends its key",
        );
    }
    Ok(())
}
