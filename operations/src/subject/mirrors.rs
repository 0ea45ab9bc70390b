//! Sends an erasure to the mirrors of its tenants at once. The next round makes up for a failure.

use std::path::{Path, PathBuf};

use delivery::{
    mirror::Publisher,
    rounds::RoundLog,
    state::{self, Extent},
};
use holders::copies::{Records, Settings};
use snapshot::{home::Home, name::Name};

use super::forward::name_of;
use crate::{
    Error, Session, Silent,
    copy::shared,
    text::Printable,
    workers::{self, Lane, Worker},
};

/// Updates the mirrors of hosted homes, and warns of each one that lacks the erasure.
pub(super) fn update(
    session: &Session,
    server: &Home,
    mut homes: Vec<PathBuf>,
) -> Result<(), Error> {
    homes.retain(|home| !Settings::names(home).is_ok_and(|names| names.is_empty()));
    if homes.is_empty() {
        return Ok(());
    }
    // A server that is recovered from an older state than its mirrors would fork their logs.
    let outdated = match state::save(session.caller(server), Extent::Changes) {
        Ok(failures) => failures,
        Err(error) => return warn(session, "the tenants", &error.into()),
    };
    let publisher = Publisher::new(RoundLog::open(server.path()).ok().flatten());
    let step = |worker: &Worker<'_>, (home, failures): &mut (PathBuf, Vec<Error>)| {
        *failures = publish(&worker.open(home, Silent), &publisher, home, &outdated)
            .unwrap_or_else(|error| vec![error]);
        None
    };
    let jobs = homes
        .into_iter()
        .map(|home| (Lane::Remote, (home, Vec::new())));
    workers::run(session, jobs, step, |(home, failures)| {
        failures
            .iter()
            .try_for_each(|error| warn(session, &name_of(&home), error))
    })
}

/// Returns the errors of the holders. Those in `outdated` lack the newest state of the server.
fn publish(
    session: &Session,
    publisher: &Publisher,
    path: &Path,
    outdated: &[(Name, String)],
) -> Result<Vec<Error>, Error> {
    let home = Home::open(path)?;
    let history = session.account(&home).history()?;
    let send = |name: &Name| -> Result<(), Error> {
        let records = Records::read(path, name)?;
        let is_mirror = history.deliveries.iter().any(|one| {
            records
                .get(&one.root)
                .is_some_and(|copy| copy.since.is_some())
        });
        if !is_mirror || (history.left.is_some() && Settings::is_of_tenant(path, name)) {
            return Ok(());
        }
        if let Some((_, problem)) = outdated.iter().find(|(holder, _)| holder == name)
            && !shared::is_overridden(&home, name)
        {
            return Err(Error::failed(problem));
        }
        Ok(publisher.publish(
            session.caller(&home),
            &name_of(path),
            &Settings::find(path, name)?,
        )?)
    };
    Ok(Settings::names(path)?
        .iter()
        .filter_map(|name| Some(send(name).err()?.within(name)))
        .collect())
}

fn warn(session: &Session, whose: &str, error: &Error) -> Result<(), Error> {
    let text = format!("a mirror of {whose} lacks the erasure until a round reaches it: {error}");
    session.caution("mirror-behind", Printable(&text))
}
