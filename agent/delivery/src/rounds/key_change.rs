//! Changes the key of the log of rounds, with the same guard against a rollback as a round has.

use tlog::{OwnLog, Recorded};

use super::{hold, own::RoundLog};
use crate::{DeliveryError, roster::Roster};

/// Calls `record`, which must append only the change of the key.
pub fn change_key<E: From<DeliveryError>>(
    log: &RoundLog,
    session: [u8; 16],
    record: impl FnOnce(&OwnLog<'_>) -> Result<Recorded, E>,
) -> Result<Recorded, E> {
    let _lock = log.lock()?;
    let (tenants, directories) = match Roster::current(log.server())? {
        Some(roster) => (roster.tenants()?, roster.directories()?),
        None => Default::default(),
    };
    if let Some(hold) = hold::check(log, &tenants, &directories, session)? {
        return Err(
            DeliveryError::not_allowed(hold.to_string(), "change the key afterwards").into(),
        );
    }
    let recorded = record(&OwnLog::new(&log.home()?, session).announced_by(log))?;
    hold::update_spares(log, &directories);
    Ok(recorded)
}
