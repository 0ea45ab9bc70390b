//! Says whether a server could be recovered, and whether its log of rounds is held.

use std::path::Path;

use common::{Error, hosted::Hosted, lost_erasures};
use delivery::{
    periods,
    rounds::{RoundLog, hold::Hold},
    state,
};
use serde::Serialize;

use super::{Event, OnEvent};

/// Copy of the state of a server at one holder.
#[derive(Debug, Default, Serialize)]
#[non_exhaustive]
pub struct StateCopy {
    /// `None` if no plan has a holder that could get the state.
    pub holder: Option<String>,
    /// Time at which the holder last had the present state.
    pub copied: Option<String>,
    pub problem: Option<String>,
    /// True if the identity alone does not authenticate the state.
    pub needs_vkey: bool,
}

/// Returns the problem of lost erasures, or of a log of rounds, that no tenant shows. A missing copy of the state fails nothing.
pub(super) fn report(
    server: &Path,
    hosted: &Hosted,
    on_event: OnEvent<'_>,
) -> Result<Option<Error>, Error> {
    let holders = state::holders(server);
    // The backups of its database protect a shared state.
    if holders.is_empty() && store::backing::of(server).is_none() {
        on_event(Event::StateCopy(&StateCopy::default()))?;
    }
    let mut copies = state::last_copies(server);
    for holder in holders {
        let last = copies.remove(holder.name.as_str()).unwrap_or_default();
        on_event(Event::StateCopy(&StateCopy {
            holder: Some(holder.name.to_string()),
            copied: last
                .time_ms
                .map(|time_ms| format!("{:.0}", periods::time(time_ms))),
            problem: last.problem,
            needs_vkey: last.time_ms.is_some() && state::needs_vkey(server),
        }))?;
    }
    let lost = lost_erasures::describe(hosted.tenants())
        .map(|text| Error::failed(text).with_hint(lost_erasures::HINT));
    let check = |log: RoundLog| match log.hold(hosted.tenants())? {
        None => log
            .check_newest_leaves()
            .map(|()| None)
            .map_err(|error| with_plan(error.into(), hosted)),
        hold => Ok(hold),
    };
    let hold = RoundLog::open(server)
        .map_err(Error::from)
        .and_then(|log| log.map_or(Ok(None), check));
    let hold = match hold {
        Ok(Some(hold)) => hold,
        other => return Ok(lost.or(other.err())),
    };
    on_event(Event::RoundsHeld(&hold.to_string()))?;
    Ok((hold == Hold::Behind).then(|| {
        Error::failed("the log of rounds lacks entries that it has signed")
            .with_hint("let a node of a tenant sync; if none has them, `souverain tenant confirm-restore --force` begins a new log")
    }).or(lost))
}

/// Gives the error of lost leaves a command that can be copied.
fn with_plan(error: Error, hosted: &Hosted) -> Error {
    let mut plans = hosted.tenants().flat_map(|tenant| &tenant.plans);
    match plans.find(|one| one.promise.is_some()) {
        Some(one) => error.with_hint(format!("restore the file from a backup; otherwise `souverain run {}` states all later deliveries again", one.plan)),
        None => error,
    }
}
