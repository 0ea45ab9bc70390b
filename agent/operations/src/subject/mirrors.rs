//! Sends an erasure to the mirrors of its tenants at once. The next round makes up for a failure.

use std::path::{Path, PathBuf};

use common::{
    Error, Session, Silent,
    copy::mirrors::Mirrors,
    text::Printable,
    workers::{self, Lane, Worker},
};
use holders::copies::{Depth, Settings};
use snapshot::home::Home;

use super::forward::name_of;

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
    let mirrors = match Mirrors::prepare(session, server) {
        Ok(mirrors) => mirrors,
        Err(error) => return warn(session, "the tenants", &error),
    };
    let step = |worker: &Worker<'_>, (home, failures): &mut (PathBuf, Vec<Error>)| {
        *failures =
            publish(&worker.open(home, Silent), &mirrors, home).unwrap_or_else(|error| vec![error]);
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

/// Returns the errors of the holders.
fn publish(session: &Session, mirrors: &Mirrors, path: &Path) -> Result<Vec<Error>, Error> {
    Ok(Settings::names(path)?
        .iter()
        .filter_map(|name| {
            let sent = mirrors.update(session, &name_of(path), name, Depth::Sample);
            Some(sent.err()?.within(name))
        })
        .collect())
}

fn warn(session: &Session, whose: &str, error: &Error) -> Result<(), Error> {
    let text = format!("a mirror of {whose} lacks the erasure until a round reaches it: {error}");
    session.caution("mirror-behind", Printable(&text))
}
