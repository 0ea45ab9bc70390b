//! Lists the tenants whose homes were restored, and confirms these restores.

use std::{fs::File, path::Path, sync::Arc};

pub use delivery::rollback::Decision;
use delivery::{
    DeliveryError,
    rollback::{self, Review},
    rounds::{RoundLog, hold::Hold},
};
use serde::Serialize;
use utoipa::ToSchema;

use super::{SubscriberStatus, with_account};
use crate::{
    Service,
    error::{Refusal, Result, at},
    tenants::Tenant,
};

/// Tenant for which the server signs nothing, because its home may have gone back in time.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct RestoreStatus {
    pub tenant: String,
    pub reason: String,
    /// Subscribers that get the next delivery.
    pub subscribers: Vec<SubscriberStatus>,
    /// Keys that open the next delivery.
    pub recipients: Vec<String>,
    /// Fingerprints of subscribers in the backup that were revoked or replaced later.
    pub revoked: Vec<String>,
    /// Reasons for which deliveries do not continue with a confirmation alone.
    pub waits_for: Vec<String>,
    pub notes: Vec<String>,
    /// True if the server signs again.
    pub resumed: bool,
}

/// Describes all tenants that need a confirmation.
pub fn list(service: &Service) -> Result<Vec<RestoreStatus>> {
    let tenants = stopped(service)?;
    let described = tenants.iter().map(|tenant| describe(tenant));
    Ok(described
        .filter_map(|one| service.report("read a restored home", one))
        .collect())
}

/// Returns the tenants that need a confirmation.
pub fn stopped(service: &Service) -> Result<Vec<Arc<Tenant>>> {
    service.roster()?.refresh()?;
    let mut tenants = Vec::new();
    for tenant in service.tenants.all()? {
        // A log that cannot be read is another problem, which must not hold up the other tenants.
        match is_stopped(&tenant) {
            Err(error) if error.is_outage() => return Err(error),
            found => tenants.extend(found.unwrap_or(false).then_some(tenant)),
        }
    }
    let homes = Vec::from_iter(tenants.iter().map(|tenant| tenant.home.as_path()));
    rollback::find_removals(&service.roster()?, &homes, service.session());
    Ok(tenants)
}

fn is_stopped(tenant: &Tenant) -> Result<bool> {
    let _visit = tenant.visit()?;
    Ok(rollback::is_stopped(&tenant.home)?)
}

pub fn describe(tenant: &Tenant) -> Result<RestoreStatus> {
    let _visit = tenant.visit()?;
    Ok(RestoreStatus::new(tenant, Review::read(&tenant.home)?))
}

/// Fails if the home of a tenant has come back after its removal.
pub fn refuse_removed(service: &Service, name: &str) -> Result<()> {
    let known = service.roster()?.tenant(name)?;
    if known.is_some_and(|one| one.was_removed) {
        return Err(Refusal::Conflict.with("the tenant was removed", rollback::removal_hint(name)));
    }
    Ok(())
}

/// Takes missing entries from the buckets of these tenants.
pub fn ask_buckets(service: &Service, tenants: &[Arc<Tenant>]) {
    let homes = Vec::from_iter(tenants.iter().map(|tenant| tenant.home.as_path()));
    rollback::ask_buckets(&homes, service.session());
}

/// Takes missing entries from the mirrors of these tenants, or of all while the log of rounds lacks entries.
pub fn ask_mirrors(service: &Service, mut tenants: Vec<Arc<Tenant>>) -> Result<()> {
    if lacks_rounds(service).unwrap_or(false) {
        tenants = service.tenants.all()?;
    }
    let homes: Vec<_> = tenants.iter().map(|tenant| tenant.home.as_path()).collect();
    rollback::ask_mirrors(&homes, service.session());
    Ok(())
}

/// Takes missing entries from a bundle. Returns the name of its tenant, and the number of these entries.
pub fn take_bundle(service: &Service, path: &Path, dry_run: bool) -> Result<(String, u64)> {
    let file = File::open(path).map_err(at(path))?;
    let bundle = tlog::read_excerpt(file).map_err(DeliveryError::from)?;
    let origin = format!("{}\n", bundle.origin());
    let found = service.tenants.all()?.into_iter().find_map(|tenant| {
        let log = tlog::open_own(&tenant.home).ok()??;
        let is_it = tenant.account.id.is_some() && log.head().note.starts_with(origin.as_bytes());
        is_it.then_some((tenant, log.head().size))
    });
    let hint = "on the tenant's node, `souverain log bundle --origin NAME FILE` writes the whole log of its deliveries";
    let (tenant, size) = found
        .ok_or_else(|| Refusal::Conflict.with("the bundle is not of the log of a tenant", hint))?;
    let missing = bundle.size().saturating_sub(size);
    let end = bundle.first + bundle.entries.len() as u64;
    if missing > 0 && (bundle.first > size || end < bundle.size()) {
        let last = bundle.size() - 1;
        let what = format!("the bundle lacks some of the entries {size} to {last}");
        return Err(Refusal::Conflict.with(what, hint));
    }
    if !dry_run {
        let _visit = tenant.visit()?;
        rollback::take_bundle(&tenant.home, service.session(), &bundle)?;
    }
    Ok((tenant.name.clone(), missing))
}

/// Confirms a restore. If the result waits for something, the tenant continues by itself after that.
pub fn confirm(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    decision: &Decision,
) -> Result<RestoreStatus> {
    let _visit = tenant.visit()?;
    // A client of the API need not have asked for the list.
    if token.is_some() {
        rollback::find_removals(
            &service.roster()?,
            &[tenant.home.as_path()],
            service.session(),
        );
    }
    let review = rollback::confirm(&tenant.home, service.session(), token, decision)?;
    crate::tokens::restored::release(service)?;
    let mut status = RestoreStatus::new(tenant, review.clone());
    if review.awaited.contains(&rollback::Awaited::Bucket) {
        rollback::ask_buckets(&[tenant.home.as_path()], service.session());
        if !rollback::is_stopped(&tenant.home)? {
            status.waits_for.clear();
        }
    }
    status.resumed = status.waits_for.is_empty();
    Ok(status)
}

/// Ends the alarm about the lost erasures of a tenant.
pub fn confirm_erasures(service: &Service, name: &str) -> Result<()> {
    let tenant = service.tenants.find(name)?;
    with_account(service, None, &tenant, |account| account.confirm_erasures())
}

/// Returns true if the log of rounds has signed entries that nobody has returned.
pub fn lacks_rounds(service: &Service) -> Result<bool> {
    Ok(outdated_rounds(service)?.is_some())
}

/// Begins a new log of rounds in the place of one that lacks entries. Returns its key.
pub fn replace_rounds(service: &Service) -> Result<Option<String>> {
    let new = outdated_rounds(service)?.map(|log| log.replace(service.session()));
    Ok(new.transpose()?.map(|log| log.key().to_string()))
}

fn outdated_rounds(service: &Service) -> Result<Option<RoundLog>> {
    let Some(log) = RoundLog::open(&service.tenants.own_home)? else {
        return Ok(None);
    };
    Ok((log.hold([])? == Some(Hold::Behind)).then_some(log))
}

impl RestoreStatus {
    fn new(tenant: &Tenant, review: Review) -> Self {
        let counts = [
            ("log entries that have come back", review.returned),
            ("log entries that only the roster has seen", review.missing),
            ("tickets and requests that end", review.tickets as u64),
        ];
        let counts = counts.into_iter().filter(|(_, count)| *count > 0);
        let mut notes = Vec::from_iter(counts.map(|(what, count)| format!("{what}: {count}")));
        notes.extend(review.unknown.iter().map(|fingerprint| {
            format!("{fingerprint} subscribed after the backup, and ends unless its node returns its key")
        }));
        if review.has_left {
            notes.push(format!(
                "has left after the backup; `souverain tenant leave {}` signs a new statement",
                tenant.name
            ));
        }
        if !review.to_repeat.is_empty() {
            let actions = Vec::from_iter(review.to_repeat).join(", ");
            notes.push(format!("lost changes that you must repeat: {actions}"));
        }
        Self {
            tenant: tenant.name.clone(),
            reason: review.reason.to_owned(),
            subscribers: review.subscribers.iter().map(Into::into).collect(),
            recipients: review.recipients,
            revoked: review.revoked.iter().map(ToString::to_string).collect(),
            waits_for: review.awaited.iter().map(ToString::to_string).collect(),
            notes,
            resumed: false,
        }
    }
}
