//! Chooses the homes of the tenants that a round serves.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs, io,
    os::unix::ffi::{OsStrExt, OsStringExt},
    path::{self, Path, PathBuf},
};

use delivery::{
    Account,
    homes::{self, Hosted},
};
use snapshot::home::Home;

use crate::{Error, export::TenantOptions, plan::state, text::Printable};

/// Extension of the file of a plan that names the directory in which its promise was stated.
const PROMISED: &str = "tenants";

/// Tells the tenants of a removed plan that its promise has ended. Goes on after a tenant has failed, and returns the first error.
///
/// `home` is that of the plan, and `session` the id for the log entries. Does nothing if the plan has promised nothing.
pub fn end_promises(home: &Path, plan: &str, session: [u8; 16]) -> Result<(), Error> {
    let file = state::path(home, plan, PROMISED);
    let directory = match fs::read(&file) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => read.map_err(|cause| Error::cannot_read(&file, &cause))?,
    };
    let mut outcome = Ok(());
    for hosted in homes::list(Path::new(&OsString::from_vec(directory)))? {
        let end = || Ok(Account::new(&Home::open(&hosted.path)?, session).end_promise(plan)?);
        let within =
            |error: Error| error.within(format!("cannot end the promise to {}", hosted.name));
        outcome = outcome.and(end().map_err(within));
    }
    outcome?;
    Ok(fs::remove_file(file)?)
}

/// Returns the id of any tenant.
pub(crate) fn first_id(home: &Home, options: &TenantOptions) -> Result<Option<String>, Error> {
    let Some(directory) = homes::directory(home.path(), options.tenants.as_deref())? else {
        return Ok(None);
    };
    let hosted = homes::list(&directory)?;
    Ok(hosted.iter().find_map(id).map(str::to_owned))
}

pub(super) fn directory(home: &Home, options: &TenantOptions) -> Result<PathBuf, Error> {
    homes::directory(home.path(), options.tenants.as_deref())?.ok_or_else(|| {
        Error::usage("cannot find the homes of the tenants")
            .with_hint("pass `--tenants DIR`, or set SOUVERAIN_TENANTS")
    })
}

/// Keeps the directory for [`end_promises`], because only the command line of a run may name it.
pub(super) fn remember(home: &Path, plan: &str, directory: &Path) -> Result<(), Error> {
    let directory = path::absolute(directory)?;
    state::keep(home, plan, PROMISED, directory.as_os_str().as_bytes())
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
