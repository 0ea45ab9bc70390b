//! Reads the public key of a log, and replaces the key of the own log.

use std::path::PathBuf;

use delivery::rounds::{self, RoundLog};
use serde::Serialize;
use tlog::{OwnLog, Recorded, now_ms};

use super::{LogOption, log_option::round_log};
use crate::{Error, Session, input::secrets};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct RecoverOptions {
    /// Revoke all entries from this number on; pass the number of the next entry to revoke none
    #[arg(long, value_name = "N")]
    pub from: u64,
    /// Use the recovery key in this file [default: the latest log-recovery-N.key in the home]
    #[arg(long, value_name = "FILE")]
    pub recovery_file: Option<PathBuf>,
    /// Replace the key of the server's log of rounds
    #[arg(long)]
    pub all_tenants: bool,
}

impl RecoverOptions {
    pub fn new(from: u64) -> Self {
        Self {
            from,
            recovery_file: None,
            all_tenants: false,
        }
    }
}

/// Public key that verifies a log.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct CurrentKey {
    pub origin: String,
    pub vkey: String,
}

/// New public key of the own log, and the entry that announces it.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct NewKey {
    pub vkey: String,
    pub seq: u64,
}

pub fn current(session: &Session, log: &LogOption) -> Result<CurrentKey, Error> {
    if log.all_tenants
        && log
            .directory(session)?
            .starts_with(RoundLog::path_in(&session.home()?))
    {
        round_log(session)?;
    }
    let keys = tlog::key_history(&log.open(session)?)?;
    Ok(CurrentKey {
        origin: keys.origin().to_string(),
        vkey: keys.key().to_string(),
    })
}

/// Replaces the key, and deletes the secret half of the old one.
pub fn rotate(session: &Session) -> Result<NewKey, Error> {
    let (key, _) = replace(session, |log| Ok(log.rotate(now_ms())?))?;
    Ok(key)
}

/// Replaces the key of the server's log of rounds.
pub fn rotate_for_rounds(session: &Session) -> Result<NewKey, Error> {
    let (key, _) = replace_for_rounds(session, |log| Ok(log.rotate(now_ms())?))?;
    Ok(key)
}

/// Replaces a lost or stolen key. Also returns the path of the new recovery key, which belongs offline.
pub fn recover(session: &Session, options: &RecoverOptions) -> Result<(NewKey, PathBuf), Error> {
    let record = |log: &OwnLog<'_>| {
        let file = options.recovery_file.as_deref();
        file.map(|file| secrets::require_file("--recovery-file", file))
            .transpose()?;
        Ok(log.recover_key(now_ms(), options.from, file)?)
    };
    if options.all_tenants {
        return replace_for_rounds(session, record);
    }
    let (key, file) = replace(session, record)?;
    if options.from < key.seq {
        session.account(&session.open_home()?).restate_terms()?;
    }
    Ok((key, file))
}

fn replace_for_rounds(
    session: &Session,
    record: impl FnOnce(&OwnLog<'_>) -> Result<Recorded, Error>,
) -> Result<(NewKey, PathBuf), Error> {
    let log = round_log(session)?;
    let id = session.id.into_bytes();
    let recorded = rounds::change_key(&log, id, record)?;
    let key = NewKey {
        vkey: recorded.vkey.to_string(),
        seq: recorded.first,
    };
    Ok((key, log.home()?.log_recovery_path(recorded.epoch)))
}

fn replace(
    session: &Session,
    record: impl FnOnce(&OwnLog<'_>) -> Result<Recorded, Error>,
) -> Result<(NewKey, PathBuf), Error> {
    let home = session.open_home()?;
    session.check_rollback(&home)?;
    tlog::confirm_log(&home)?;
    let recorded = record(&OwnLog::new(&home, session.id.into_bytes()))?;
    session.log_entry.submit(&home);
    let key = NewKey {
        vkey: recorded.vkey.to_string(),
        seq: recorded.first,
    };
    Ok((key, home.log_recovery_path(recorded.epoch)))
}
