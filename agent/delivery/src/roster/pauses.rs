//! Pauses a hosted home that is older than the roster, and shows each pause as a stop.

use std::path::Path;

use snapshot::clock::now_ms;
use tlog::{LogError, excerpt, hosted};

use super::{Roster, Stop, StopKind};
use crate::{
    DeliveryError, homes,
    pause::{Pause, Reason},
};

pub const HINT: &str = "keep the server running, so that the tenants' nodes can return what it lacks; `souverain tenant confirm-restore` lists the subscribers, and then asks you to confirm the restore";

/// Returns the choices for a removed tenant whose home has come back.
#[must_use]
pub fn removal_hint(name: &str) -> String {
    format!(
        "`souverain tenant remove {name} --yes` removes it again; `souverain tenant confirm-restore {name} --force` takes it back"
    )
}

/// Fails if a hosted home must not sign. Pauses the home if the roster knows a later state.
pub fn check(home: &Path) -> Result<(), LogError> {
    if !is_stopped(home)? {
        return Ok(());
    }
    hosted::pause(home)?;
    show_in_roster(home);
    Err(LogError::Paused)
}

/// Returns true if [`check`] would fail. Changes nothing.
pub fn is_stopped(home: &Path) -> Result<bool, LogError> {
    // The next call reports a home that cannot be fetched.
    let _visit = homes::visit(home);
    Ok(hosted::is_paused(home)? || (hosted::is_hosted(home) && size_in_roster(home)?.is_some()))
}

/// Returns the stop of a paused home. Does not use the roster.
pub(crate) fn stop(home: &Path, name: &str) -> Result<Option<Stop>, DeliveryError> {
    if !hosted::is_paused(home)? {
        return Ok(None);
    }
    let pause = Pause::read(home)?;
    let reason = pause.reason(home)?;
    let kind = match reason {
        Reason::Older | Reason::Forked | Reason::Holder | Reason::Rival(_) => StopKind::Rollback,
        Reason::Copy => StopKind::Copy,
        Reason::Claim => StopKind::Claim,
    };
    let reason = reason.text();
    let force = format!("`souverain tenant confirm-restore {name} --force`");
    let hint = if pause.is_forked {
        format!(
            "run `souverain tenant remove {name}`, and invite the tenant again. {force} continues with the history of this home, but revokes its subscribers, and no node with the other history can subscribe again"
        )
    } else if let Some(rival) = pause.rival {
        rival.hint().to_owned()
    } else if !pause.unread_mirrors.is_empty() {
        format!(
            "make the holder readable, and run `souverain tenant confirm-restore` again; if it is lost, {force} continues without it, which forks the log if somebody has read further entries there"
        )
    } else if pause.is_confirmed || kind == StopKind::Claim {
        format!(
            "let the tenant's nodes sync, if need be with a holder as their mirror (`subscribe --from`), or pass a bundle of their log with --bundle; if no node has more entries, {force} continues without them, which otherwise forks the log"
        )
    } else {
        HINT.to_owned()
    };
    let text = if let Some(holder) = pause.unread_mirrors.first().filter(|_| !pause.is_forked) {
        format!("{reason}; the mirror at {holder} cannot be read")
    } else if pause.is_confirmed && !pause.is_forked {
        format!("{reason}; the confirmed restore waits for the tenant's copies of the log")
    } else {
        reason.to_owned()
    };
    Ok(Some(Stop {
        kind,
        text,
        hint,
        detail: String::new(),
        since_ms: now_ms(),
    }))
}

/// Returns the size of the checkpoint in the roster, if the home is older.
pub(crate) fn size_in_roster(home: &Path) -> Result<Option<u64>, LogError> {
    // The roster is read first, because it follows the log. One that cannot be read proves nothing.
    if continues_open_roster(home) {
        return Ok(None);
    }
    let Some((roster, name)) = roster_of(home) else {
        return Ok(None);
    };
    let read = || roster.tenant(&name).ok().flatten();
    let Some(tenant) = read() else {
        return Ok(None);
    };
    // Another server can have added entries that this cache lacks.
    if homes::refresh(home).is_err() {
        return Ok(None);
    }
    let (Some(known), Some(log)) = (tenant.checkpoint, tlog::open_own(home)?) else {
        return Ok(None);
    };
    // The account alone can be old too, but the roster may not have seen its repair.
    let is_behind = !excerpt::contains(&log, known.size, &known.root)?
        || (tenant.is_behind
            && roster.catch_up(home).is_ok()
            && read().is_some_and(|now| now.is_behind));
    Ok(is_behind.then_some(known.size))
}

/// Decides the usual case with one query. A log that contains the checkpoint is also the same log.
fn continues_open_roster(home: &Path) -> bool {
    let check = || {
        let (_, place) = Roster::open_with(home)?;
        let (size, root) = place.head.filter(|_| !place.is_behind)?;
        let log = tlog::open_own(home).ok()??;
        excerpt::contains(&log, size, &root).ok()
    };
    check() == Some(true)
}

pub(crate) fn roster_of(home: &Path) -> Option<(Roster, String)> {
    Roster::of_hosted(home).ok().flatten()
}

/// Updates the roster's stops to match the pause of the home. After a failure, the roster catches up later.
pub(crate) fn show_in_roster(home: &Path) {
    let Some((roster, name)) = roster_of(home) else {
        return;
    };
    let show = || -> Result<(), DeliveryError> {
        let Some(tenant) = roster.tenant(&name)? else {
            return Ok(());
        };
        let stop = stop(home, &name)?;
        if let Some(stop) = &stop
            && tenant
                .stop(stop.kind)
                .is_none_or(|old| old.text != stop.text)
        {
            roster.stop(&name, stop)?;
        }
        for kind in [StopKind::Rollback, StopKind::Copy, StopKind::Claim] {
            if tenant.stop(kind).is_some() && stop.as_ref().is_none_or(|stop| stop.kind != kind) {
                roster.clear_stop(&name, kind)?;
            }
        }
        roster.catch_up(home)
    };
    if let Err(error) = show() {
        tracing::warn!(%error, "cannot record a restored home in the roster");
    }
}
