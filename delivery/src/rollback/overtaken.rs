//! Pauses the homes of a server of which a holder has a later state.

use std::path::Path;

use super::restore::Restore;
use crate::{DeliveryError, pause::Pause};

/// Pauses a home. Earlier answers and an earlier confirmation no longer count: the other server can have signed since.
pub(crate) fn pause_for_holder(
    home: &Path,
    holder: &str,
    session: [u8; 16],
) -> Result<(), DeliveryError> {
    let mut restore = Restore::lock(home, session)?;
    let pause = &mut restore.pause;
    pause.holder = Some(holder.to_owned());
    pause.is_confirmed = false;
    pause.has_read_bucket = false;
    pause.heard.clear();
    restore.save()
}

/// Returns true if a home is paused, and the operator has not confirmed its restore.
pub(crate) fn is_unconfirmed(home: &Path) -> bool {
    tlog::hosted::is_paused(home).unwrap_or(true)
        && !Pause::read(home).is_ok_and(|pause| pause.is_confirmed)
}
