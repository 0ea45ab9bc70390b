//! `verify --all` in the home of a server: verifies the encrypted blocks of each tenant, and the leaves of the rounds.

use std::collections::BTreeSet;

use delivery::{
    roster::{Cause, Tenant},
    rounds::RoundLog,
};
use serde::Serialize;
use snapshot::catalog;

use super::{Event, Options, Verifier};
use crate::{
    Error, ErrorCode, Session,
    hosted::{Failures, Hosted, Needs},
    text::{shell_quoted, tenants},
};

/// Hosted tenants whose snapshots `all` includes.
#[derive(Clone, Debug, Default, Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TenantChoice {
    #[default]
    All,
    Except(BTreeSet<String>),
    None,
}

/// Result for one hosted tenant.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct TenantVerified {
    pub tenant: String,
    pub ok: bool,
    pub snapshots: usize,
    /// CIDs of the snapshots that are damaged.
    pub damaged: BTreeSet<String>,
    /// CIDs of the snapshots that were damaged, and are intact again.
    pub repaired: BTreeSet<String>,
    pub error: Option<String>,
}

/// Sums over the hosted tenants.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct TenantsVerified {
    pub tenants: usize,
    /// Tenants with damage, or whose homes cannot be read.
    pub failed: usize,
    /// Tenants that the options leave out. The other numbers do not include them.
    pub skipped: usize,
    pub snapshots: usize,
    pub repaired: usize,
}

/// Tenants to verify.
pub(super) struct Chosen {
    hosted: Hosted,
    skipped: usize,
}

impl Options {
    pub(super) fn find_tenants(&self, session: &Session) -> Result<Option<Chosen>, Error> {
        let names = match &self.tenants {
            _ if !self.all || self.place.is_given() => return Ok(None),
            TenantChoice::None => return Ok(None),
            TenantChoice::All => &BTreeSet::new(),
            TenantChoice::Except(names) => names,
        };
        Ok(
            Hosted::find(session.open_home()?.path())?.map(|mut hosted| {
                let all = &mut hosted.overview.tenants;
                let skipped = all
                    .extract_if(.., |one| names.contains(&one.tenant.name))
                    .count();
                Chosen { hosted, skipped }
            }),
        )
    }
}

impl Verifier<'_> {
    pub(super) fn verify_tenants(&self) -> Result<(), Error> {
        let session = self.session;
        let Some(Chosen { hosted, skipped }) = self.hosted else {
            return Ok(());
        };
        let mut total = TenantsVerified {
            skipped: *skipped,
            ..TenantsVerified::default()
        };
        let options = Options {
            all: true,
            keyless: true,
            sample: self.options.sample,
            repair: self.options.repair,
            tenants: TenantChoice::None,
            ..Options::default()
        };
        let needs = if options.repair {
            Needs::Log
        } else {
            Needs::Blocks
        };
        let mut failures = Failures::default();
        let step = session.step("verifying");
        let work = |session: &Session, tenant: &Tenant| Ok(verify(session, &options, tenant));
        hosted.visit(session, needs, work, |tenant, result| {
            let (mut found, result) =
                result.unwrap_or_else(|error| (TenantVerified::default(), Err(error)));
            found.tenant.clone_from(&tenant.name);
            found.ok = result.is_ok();
            if let Err(error) = result {
                found.error = Some(error.to_string());
                failures.add(&tenant.name, error);
                total.failed += 1;
            }
            total.tenants += 1;
            total.snapshots += found.snapshots;
            total.repaired += found.repaired.len();
            record(hosted, tenant, &found, options.sample.is_none());
            self.emit(Event::Tenant(&found))
        })?;
        drop(step);
        self.emit(Event::Tenants(&total))?;
        match failures.into_result("the verification failed for") {
            // More tokens can read the error of a job than its results.
            Err(error) if session.is_job() => {
                let kind = if error.is_unverified() {
                    Error::unverified
                } else {
                    Error::failed
                };
                let error = kind(format!(
                    "the verification failed for {}",
                    tenants(total.failed)
                ));
                return Err(error.with_hint("`souverain verify --all --repair` names them, and fetches damaged blocks from holders"));
            }
            result => result?,
        }
        hosted.require_known()?;
        if let Some(rounds) = RoundLog::open(&session.home()?)? {
            rounds.check_all_leaves()?;
        }
        Ok(())
    }
}

fn verify(
    session: &Session,
    options: &Options,
    tenant: &Tenant,
) -> (TenantVerified, Result<(), Error>) {
    let mut found = TenantVerified::default();
    let fetched = session.require_snapshots();
    // The verification explains a store that cannot be read, and a repair can mend it.
    let mut was_damaged = known_damage(session).unwrap_or_default();
    let mut seen = BTreeSet::new();
    let result = super::run(session, options, &mut |event| {
        if let Event::Verified(one) = event {
            seen.insert(one.cid.clone());
            if !one.ok {
                found.damaged.insert(one.cid.clone());
                was_damaged.insert(one.cid.clone());
            } else if options.sample.is_none() && was_damaged.contains(&one.cid) {
                found.damaged.remove(&one.cid);
                found.repaired.insert(one.cid.clone());
            }
        }
        Ok(())
    });
    found.snapshots = seen.len();
    let promised = tenant
        .plans
        .iter()
        .find(|plan| plan.promise.is_some() && plan.delivered_ms.is_some());
    let again = promised.filter(|_| tenant.is_served()).map(|plan| {
        format!(
            "`souverain run {} --only {}` makes a new delivery",
            plan.plan, tenant.name
        )
    });
    let result = match (fetched.and(result), again) {
        (Ok(()), Some(again)) if seen.is_empty() => {
            delivery::roster::report_unreadable(&tenant.path);
            Err(Error::failed("the home has none of its deliveries").with_hint(again))
        }
        (Err(error), Some(again)) if error.code() == ErrorCode::NoHome => {
            Err(error.with_hint(again))
        }
        (Err(error), _) if error.is_unverified() && !options.repair => Err(error.with_hint(
            "`souverain verify --all --repair` fetches the damaged blocks from holders",
        )),
        (Err(error), again) if !found.damaged.is_empty() => {
            let forget = format!(
                "`souverain --home {} forget {}` deletes the damaged snapshots, also at their holders",
                shell_quoted(&tenant.path.display().to_string()),
                Vec::from_iter(found.damaged.iter().cloned()).join(" "),
            );
            Err(error.with_hint(Vec::from_iter(again.into_iter().chain([forget])).join("; then ")))
        }
        (result, _) => result,
    };
    (found, result)
}

fn known_damage(session: &Session) -> Result<BTreeSet<String>, Error> {
    let listed = catalog::listed(&session.open_store_to_read("verify")?)?;
    let damaged = listed.iter().filter(|one| one.is_damaged);
    Ok(damaged.map(|one| one.root.to_string()).collect())
}

/// Records in the roster that the newest delivery of a plan was found damaged or repaired.
fn record(hosted: &Hosted, tenant: &Tenant, found: &TenantVerified, is_whole: bool) {
    for plan in &tenant.plans {
        match &plan.cid {
            Some(cid) if found.damaged.contains(cid) => {
                hosted.roster.record_damage(tenant, plan, true);
            }
            Some(cid) if found.repaired.contains(cid) => {
                hosted
                    .roster
                    .record_repair(&tenant.name, plan, Cause::Damage)
            }
            Some(_) if found.ok && is_whole => hosted.roster.record_damage(tenant, plan, false),
            _ => {}
        }
    }
}
