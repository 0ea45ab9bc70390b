//! Reads and sets which witnesses should cosign the log of the home.

use std::path::Path;

use delivery::rounds::RoundLog;
use protocol::log::entry::Action;
use serde::Serialize;
use tlog::{OwnPolicy, PolicyFileError};

use super::log_option::round_log;
use crate::{Error, Session};

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Policy {
    /// Text in the format c2sp.org/tlog-policy.
    pub policy: String,
    pub witnesses: Vec<Witness>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Witness {
    pub witness: String,
    pub vkey: String,
    pub url: Option<String>,
}

/// Returns the policy of the home, if it has one.
pub fn read(session: &Session) -> Result<Option<Policy>, Error> {
    let policy = OwnPolicy::read_home(session.open_home()?.path())?;
    Ok(policy.as_ref().map(describe))
}

/// Replaces the policy of the home with that in a file.
pub fn set(session: &Session, file: &Path) -> Result<Policy, Error> {
    let home = session.open_home()?;
    let policy = OwnPolicy::read(file)?;
    let mut addresses = describe(&policy)
        .witnesses
        .into_iter()
        .filter_map(|one| one.url);
    if let Some(url) = addresses.find(|address| address.starts_with('/')) {
        return Err(Error::from(PolicyFileError::Url { url })
            .with_hint("only the policy for `--all-tenants` takes a multiaddr"));
    }
    session.logged(|| {
        let entry = &session.log_entry;
        entry.begin_with_late_check(&home, Action::POLICY)?;
        entry.add_detail("policy", policy.text());
        policy.write(home.path())?;
        entry.record_success()
    })?;
    Ok(describe(&policy))
}

/// Returns the policy of the server's log of rounds, if it has one.
pub fn read_for_rounds(session: &Session) -> Result<Option<Policy>, Error> {
    let log = RoundLog::open(session.open_home()?.path())?;
    Ok(log
        .map(|log| log.policy())
        .transpose()?
        .flatten()
        .as_ref()
        .map(describe))
}

/// Replaces the policy of the server's log of rounds. The home's own log records that.
pub fn set_for_rounds(session: &Session, file: &Path) -> Result<Policy, Error> {
    let home = session.open_home()?;
    let policy = OwnPolicy::read(file)?;
    let log = round_log(session)?;
    session.logged(|| {
        let entry = &session.log_entry;
        entry.begin(&home, Action::POLICY)?;
        entry.add_detail("log", log.origin());
        entry.add_detail("policy", policy.text());
        log.set_policy(&policy)?;
        entry.record_success()
    })?;
    session.note(format!("each witness needs the key {}", log.key()));
    Ok(describe(&policy))
}

fn describe(policy: &OwnPolicy) -> Policy {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let witnesses = policy.policy().witnesses().iter();
    Policy {
        policy: policy.text().to_owned(),
        witnesses: witnesses
            .map(|witness| Witness {
                witness: text(&witness.name),
                vkey: witness.key.to_string(),
                url: witness.url.as_deref().map(text),
            })
            .collect(),
    }
}
