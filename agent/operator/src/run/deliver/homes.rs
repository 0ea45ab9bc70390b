//! Chooses the tenants that a round serves.

use std::{collections::BTreeMap, path::PathBuf};

use common::{Error, ErrorCode, export::TenantOptions, text::Printable};
use delivery::{
    homes,
    roster::{Cause, StopKind, Tenant},
};
use snapshot::home::Home;

use super::{failure::Failure, turn::Turn};

pub(super) fn directory(home: &Home, options: &TenantOptions) -> Result<PathBuf, Error> {
    homes::directory(home.path(), options.tenants.as_deref())?.ok_or_else(|| {
        Error::usage("cannot find the homes of the tenants")
            .with_hint("pass `--tenants DIR`, or set SOUVERAIN_TENANTS")
    })
}

/// Returns the tenants with these names, or all. Those that share an id have failed already.
pub(super) fn choose(all: Vec<Tenant>, only: &[String]) -> Result<Vec<Turn>, Error> {
    if let Some(name) = only
        .iter()
        .find(|name| all.iter().all(|one| !is_named(one, name)))
    {
        return Err(
            Error::usage(format!("there is no tenant {} with an id", Printable(name)))
                .with_code(ErrorCode::NoSuchTenant)
                .with_hint("`souverain tenant list` prints the tenants"),
        );
    }
    let clashes = clashes(&all);
    let chosen = (all.into_iter().zip(clashes))
        .filter(|(hosted, _)| only.is_empty() || only.iter().any(|name| is_named(hosted, name)));
    let turns = chosen.map(|(tenant, clash)| {
        let mut turn = Turn::new(tenant);
        if let Some(error) = clash {
            turn.fail(Failure::new(Cause::SameId, error));
        }
        turn
    });
    Ok(turns.collect())
}

fn is_named(tenant: &Tenant, name: &str) -> bool {
    tenant.name == name || tenant.local_name() == name
}

/// Returns the id of a tenant that can still get rows by it.
fn id(tenant: &Tenant) -> Option<&str> {
    let is_served =
        !tenant.has_left && tenant.defect.is_none() && tenant.stop(StopKind::Row).is_none();
    tenant.id.as_deref().filter(|_| is_served)
}

/// Returns an error for each tenant whose id another one has too, as after a home was copied by hand.
fn clashes(all: &[Tenant]) -> Vec<Option<Error>> {
    // Only ids with the same key can be equal, so that not all pairs are compared.
    let key = |id: &str| id.trim().trim_start_matches(['+', '-', '0']).to_lowercase();
    let mut similar: BTreeMap<String, Vec<(&str, &str)>> = BTreeMap::new();
    for hosted in all {
        if let Some(id) = id(hosted) {
            similar.entry(key(id)).or_default().push((&hosted.name, id));
        }
    }
    let clash = |hosted: &Tenant| {
        let own = id(hosted)?;
        let (other, _) = (similar[&key(own)].iter())
            .find(|(name, id)| *name != hosted.name && homes::is_same_id(own, id))?;
        let error = Error::failed(format!("the tenant {other} has the same id"));
        Some(error.with_hint("move one of the two homes out of the directory of the tenants"))
    };
    all.iter().map(clash).collect()
}
