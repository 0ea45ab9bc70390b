//! Sends the state of a server to the holders of its plans, from which [`recover`](crate::recover) brings it back.

use std::path::{Path, PathBuf};

use delivery::{
    roster::Roster,
    state::{self, Extent},
};
use snapshot::home::Home;

use crate::{Error, Session};

/// Calls `work`, and then sends the state if that has changed a server. The home of the session can be that of a hosted tenant.
pub fn sending_changes<T>(
    session: &Session,
    work: impl FnOnce() -> Result<T, Error>,
) -> Result<T, Error> {
    let Some(server) = server_of(session) else {
        return work();
    };
    let before = state::stamp(&server);
    let outcome = work();
    if state::stamp(&server) != before {
        send(session, &server, Extent::Changes)?;
    }
    outcome
}

/// A failure is only a caution: no delivery depends on the state, and `status` goes on showing it.
pub fn send(session: &Session, server: &Path, extent: Extent) -> Result<(), Error> {
    if state::holders(server).is_empty() {
        return Ok(());
    }
    let save = || -> Result<_, Error> {
        session.stop_if_interrupted()?;
        session.progress.reset();
        Ok(state::save(session.caller(&Home::open(server)?), extent)?)
    };
    match save() {
        Ok(failures) => failures.iter().try_for_each(|(holder, problem)| {
            session.caution(
                "state-not-copied",
                format!("cannot copy the state of the server to {holder}: {problem}"),
            )
        }),
        Err(_) if session.stop_if_interrupted().is_err() => Ok(()),
        Err(error) => session.caution(
            "state-not-copied",
            error.within("cannot copy the state of the server"),
        ),
    }
}

fn server_of(session: &Session) -> Option<PathBuf> {
    let home = session.home().ok()?;
    if !tlog::hosted::is_hosted(&home) {
        return Some(home);
    }
    Some(Roster::of_hosted(&home).ok()??.0.home().to_owned())
}
