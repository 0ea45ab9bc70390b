//! Reads the holders of a home, and the state of their copies.

use std::{fs, path::PathBuf};

use holders::{
    copies::{Records, Settings},
    pinning,
};

pub(crate) use crate::tenants::figures::records;
use crate::{
    Failure, ServeError, Service,
    alerts::{Cause, Finding, Kind},
    tenants::{self, OWN_TENANT, Stamp, Tenant},
};

/// Text for a tenant in place of an error, which can name the address of the operator's holder.
pub(crate) const CONCEALED: &str = "a copy at a holder of the operator, or its check, has failed";

/// Returns values that change whenever the settings or the records of a holder do.
pub(crate) fn stamps(tenant: &Tenant) -> Vec<Stamp> {
    let names = Settings::names(&tenant.home).unwrap_or_default();
    let of = |name| {
        tenants::stamps(
            &tenant.home,
            &[
                &format!("holders/{name}"),
                &format!("holders/{name}/copies.json"),
            ],
        )
    };
    let unnamed = tenants::stamps(&tenant.home, &["holders/.unnamed/copies.json"]);
    names.iter().flat_map(of).chain(unnamed).collect()
}

/// Returns one finding for each holder at which a copy or a check has failed.
pub(crate) fn findings(service: &Service, tenant: &Tenant) -> Vec<Finding> {
    let finding = |subject, failure| Finding::new(Kind::CopyFailed, subject, failure);
    let names = match Settings::names(&tenant.home) {
        Ok(names) => names,
        Err(error) => return vec![finding(None, ServeError::from(error).failure())],
    };
    let check = |name| {
        let read =
            Settings::find(&tenant.home, name).and_then(|_| Records::read(&tenant.home, name));
        let mut failure = match read {
            Ok(records) => Failure::new(
                &records.first_problem().or(records.failed_check())?.reason,
                format!(
                    "`souverain copy test {name}` checks the holder, and sends what is missing"
                ),
            ),
            Err(error) => ServeError::from(error).failure(),
        };
        let is_shared = (tenant.name == OWN_TENANT || tenant.account.id.is_some())
            && Settings::find(&service.tenants.own_home, name).is_ok();
        if is_shared && tenant.name != OWN_TENANT && !Settings::is_of_tenant(&tenant.home, name) {
            failure = Failure::new(
                CONCEALED,
                "the operator has an alert, and can test the holder",
            );
        }
        let cause = is_shared.then(|| Cause::Holder(name.to_string()));
        Some(finding(Some(name.to_string()), failure).caused_by(cause))
    };
    names.iter().filter_map(check).collect()
}

/// Returns the files and directories outside of a home that a job needs for its holders and pinning services. Only the operator
/// can add these.
pub(crate) fn paths(tenant: &Tenant) -> Vec<PathBuf> {
    let names = Settings::names(&tenant.home).unwrap_or_default();
    let holders = names
        .iter()
        .flat_map(|name| Settings::find(&tenant.home, name));
    let services = pinning::list(&tenant.home).unwrap_or_default();
    let tokens = services.into_iter().map(|service| service.token_file);
    let paths = holders.flat_map(|holder| holder.paths()).chain(tokens);
    paths.flat_map(fs::canonicalize).collect()
}
