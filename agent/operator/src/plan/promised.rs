//! Remembers which tenants have the promise of a plan, and ends it.

use std::{
    fs, io,
    path::{self, Path},
};

use common::Error;
use delivery::{Account, homes, roster::Roster, rounds};
use snapshot::home::Home;
use store::backing;
use system::names;

use super::state;

/// Extension of the file of a plan that names the directory in which its promise was stated.
const PROMISED: &str = "tenants";

/// Tells the tenants of a removed plan that its promise has ended. Goes on after a tenant has failed, and returns the first error.
///
/// `home` is that of the plan, and `session` the id for the log entries. Does nothing if the plan has promised nothing.
pub(super) fn end_promises(home: &Path, plan: &str, session: [u8; 16]) -> Result<(), Error> {
    let forget = || Roster::current(home)?.map_or(Ok(()), |roster| roster.forget_plan(plan));
    let file = state::path(home, plan, PROMISED);
    let directory = match fs::read(&file) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(forget()?),
        read => read.map_err(|cause| Error::cannot_read(&file, &cause))?,
    };
    let mut outcome = Ok(());
    for hosted in homes::list(&backing::local_path(names::path(&directory)))? {
        let end = || {
            let _visit = backing::visit(&hosted.path)?;
            delivery::state::ask_for_hosted(&hosted.path, session);
            Ok(Account::new(&Home::open(&hosted.path)?, session).end_promise(plan)?)
        };
        let within =
            |error: Error| error.within(format!("cannot end the promise to {}", hosted.name));
        outcome = outcome.and(end().map_err(within));
    }
    outcome?;
    forget()?;
    rounds::seal_if_any(&Roster::open(home)?, session)?;
    Ok(fs::remove_file(file)?)
}

/// Fails if a home with the plan's promise is unreadable. The promise could not be ended, so the tenant would
/// be overdue once the home is back.
pub(super) fn require_homes(home: &Path, plan: &str) -> Result<(), Error> {
    if !state::path(home, plan, PROMISED).exists() {
        return Ok(());
    }
    let tenants = Roster::current(home)?
        .map(|roster| roster.tenants())
        .transpose()?;
    for tenant in tenants.into_iter().flatten() {
        if tenant.defect.is_some()
            && tenant
                .plan(plan)
                .is_some_and(|record| record.promise.is_some())
            && let Some(failure) = tenant.obstacle()
        {
            let error = Error::failed(format!(
                "cannot end the promise to {}, so the plan stays: {}",
                tenant.name, failure.text
            ));
            return Err(failure.hint.into_iter().fold(error, Error::with_hint));
        }
    }
    Ok(())
}

/// Keeps the directory for [`end_promises`], because only the command line of a run may name it.
pub(crate) fn remember(home: &Path, plan: &str, directory: &Path) -> Result<(), Error> {
    let directory = backing::portable_path(&path::absolute(directory)?);
    state::keep(
        home,
        plan,
        PROMISED,
        directory.as_os_str().as_encoded_bytes(),
    )
}
