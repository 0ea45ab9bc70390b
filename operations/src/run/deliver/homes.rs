//! Chooses the homes of the tenants that a round serves.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use delivery::homes::{self, Hosted};
use snapshot::home::Home;

use crate::{Error, export::TenantOptions, text::Printable};

pub(super) fn directory(home: &Home, options: &TenantOptions) -> Result<PathBuf, Error> {
    homes::directory(home.path(), options.tenants.as_deref())?.ok_or_else(|| {
        Error::usage("cannot find the homes of the tenants")
            .with_hint("pass `--tenants DIR`, or set SOUVERAIN_TENANTS")
    })
}

/// Returns the tenants with these names, or all. Each comes with the reason why it can get no delivery, if there is one.
pub(super) fn choose(
    directory: &Path,
    only: &[String],
) -> Result<Vec<(Hosted, Option<Error>)>, Error> {
    let all = homes::list(directory)?;
    if let Some(name) = only
        .iter()
        .find(|name| all.iter().all(|one| one.name != **name))
    {
        return Err(
            Error::usage(format!("there is no tenant {} with an id", Printable(name)))
                .with_hint("`souverain tenant list` prints the tenants"),
        );
    }
    let clashes = clashes(&all);
    let chosen = (all.into_iter().zip(clashes))
        .filter(|(hosted, _)| only.is_empty() || only.contains(&hosted.name));
    Ok(chosen.collect())
}

pub(super) fn id(hosted: &Hosted) -> Option<&str> {
    hosted.state.as_ref().ok()?.id.as_deref()
}

/// Returns an error for each tenant whose id another one has too, as after a home was copied by hand.
fn clashes(all: &[Hosted]) -> Vec<Option<Error>> {
    // Only ids with the same key can be equal, so that not all pairs are compared.
    let key = |id: &str| id.trim().trim_start_matches(['+', '-', '0']).to_lowercase();
    let mut similar: BTreeMap<String, Vec<(&str, &str)>> = BTreeMap::new();
    for hosted in all {
        if let Some(id) = id(hosted) {
            similar.entry(key(id)).or_default().push((&hosted.name, id));
        }
    }
    let clash = |hosted: &Hosted| {
        let own = id(hosted)?;
        let (other, _) = (similar[&key(own)].iter())
            .find(|(name, id)| *name != hosted.name && homes::is_same_id(own, id))?;
        let error = Error::failed(format!("the tenant {other} has the same id"));
        Some(error.with_hint("move one of the two homes out of the directory of the tenants"))
    };
    all.iter().map(clash).collect()
}
