//! Pauses the homes of a server of which a holder has a later state.

use std::path::Path;

use super::restore::Restore;
use crate::{
    DeliveryError,
    pause::{Pause, Rival},
};

/// Pauses a home. Earlier answers and an earlier confirmation no longer count: the other server can have signed since.
pub(crate) fn pause_for_holder(
    home: &Path,
    holder: &str,
    rival: Option<Rival>,
    session: [u8; 16],
) -> Result<(), DeliveryError> {
    let mut restore = Restore::lock(home, session)?;
    let pause = &mut restore.pause;
    pause.holder = Some(holder.to_owned());
    pause.rival = rival.or(pause.rival);
    pause.is_confirmed = false;
    pause.has_read_bucket = false;
    pause.heard.clear();
    restore.save()
}

/// Records in a recovered home that a holder has a later state, unless the operator has confirmed it already.
pub(crate) fn mark_outdated(home: &Path, session: [u8; 16]) -> Result<(), DeliveryError> {
    let mut restore = Restore::lock(home, session)?;
    if restore.pause.rival.is_some() || !is_unconfirmed(home) {
        return Ok(());
    }
    restore.pause.rival = Some(Rival::LaterState);
    restore.save()
}

/// Returns true if a home is paused, and the operator has not confirmed its restore.
pub(crate) fn is_unconfirmed(home: &Path) -> bool {
    tlog::hosted::is_paused(home).unwrap_or(true)
        && !Pause::read(home).is_ok_and(|pause| pause.is_confirmed)
}
