//! Finds the hosted tenant of a request in the roster, because a home can be lost or have an outdated id.

use std::sync::Arc;

use delivery::{account::Binding, roster};
use operations::plan;

use crate::{
    ServeError, Service,
    deliveries::rows,
    error::{Refusal, Result},
    jobs::person::Coverage,
    tenants::Tenant,
};

/// Reads the row of the tenant of a request, and stops the tenant if its id has changed hands. Returns the id as the roster spells it.
///
/// A database that cannot be read is no error here: the request must still be registered, and its job reports the cause.
pub(crate) fn check(service: &Service, mut coverage: Coverage) -> Result<Coverage> {
    if let Some(name) = &coverage.tenant
        && service
            .tenants
            .find(name)
            .is_ok_and(|tenant| tenant.account.id.is_some())
    {
        let _ = rows::check(service, name);
    }
    if let Some(id) = coverage.tenant_id.clone() {
        let session = rows::own_session(service);
        for known in holders(service, &id)? {
            if known.id.as_ref() == Some(&id)
                || plan::is_spelling_of_tenant(&session, &known.name, &id).unwrap_or(false)
            {
                let _ = rows::check(service, &known.name);
                coverage.tenant_id = known.id;
            }
        }
    }
    Ok(coverage)
}

/// Fails if the tenant has lost its row, or if its home and the roster disagree about its id.
pub(super) fn named(service: &Service, name: &str) -> Result<Arc<Tenant>> {
    let tenant = service.tenants.find(name)?;
    tenant.require_row()?;
    if let Some(id) = &tenant.account.id {
        rows::require_holder(service, &tenant, id)?;
        if Binding::of_home(&tenant.home)?.former_ids.contains(id) {
            return Err(undecided(
                "the home of the tenant has an id that the tenant has given up",
            ));
        }
    }
    Ok(tenant)
}

/// Returns `None` if the customer with this id is not hosted. The id of a stopped tenant names its successor.
pub(super) fn with_id(service: &Service, id: &str) -> Result<Option<Arc<Tenant>>> {
    let mut found = None;
    for known in holders(service, id)? {
        if known.id.as_deref() != Some(id) {
            continue;
        }
        let binding = Binding::of(&known)?;
        if binding.loss.is_some() || binding.former_ids.iter().any(|former| former == id) {
            continue;
        }
        // The home can have maps and plans, without which an answer would only seem complete.
        let tenant = service.tenants.peek(known.local_name())?;
        let Some(tenant) = tenant.filter(|tenant| tenant.account.id == known.id) else {
            return Err(undecided(&format!(
                "the id belongs to the tenant {}, whose home or account is lost, damaged or outdated",
                known.name
            )));
        };
        if found.replace(service.tenants.find(&tenant.name)?).is_some() {
            return Err(undecided("several tenants have this id"));
        }
    }
    Ok(found)
}

/// Returns the tenants of the server's directory that have an id in any spelling.
fn holders(service: &Service, id: &str) -> Result<Vec<roster::Tenant>> {
    if service.tenants_directory().is_none() {
        return Ok(Vec::new());
    }
    crate::deliveries::holders(service, id)
}

fn undecided(reason: &str) -> ServeError {
    Refusal::Conflict.with(
        reason.to_owned(),
        "the operator decides: `souverain status` in the home of the server says how",
    )
}
