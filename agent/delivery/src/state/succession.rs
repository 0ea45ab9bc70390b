//! A peer lists no state, but returns the server's own log. So a successor states its serial there, where the old server finds it.

use holders::copies::{Address, Caller, Settings};
use protocol::log::entry::Action;
use snapshot::home::Home;
use tlog::{Event, LogError, OwnLog, now_ms};

use super::ledger::TERM;
use crate::format::entries::{inline, inlined};

/// Start of the subject of the `config` entry.
const SUBJECT: &str = "successor ";

pub(super) fn is_peer(holder: &Settings) -> bool {
    matches!(holder.address, Address::Peer(_))
}

/// Logs a serial, if it has leapt since the last such entry.
pub(super) fn declare(caller: Caller<'_>, serial: u64) -> Result<(), LogError> {
    if serial.saturating_sub(declared(caller.home)) < TERM {
        return Ok(());
    }
    tlog::confirm_log(caller.home)?;
    let event = Event {
        subject: inline(format!("{SUBJECT}{serial}").as_bytes()),
        ..Event::success(Action::CONFIG)
    };
    OwnLog::new(caller.home, caller.session).record(now_ms(), &[event])?;
    tlog::submit_log(caller.home).map(drop)
}

/// Returns the serial of the newest successor, or 0. A log that cannot be read proves nothing.
pub(super) fn declared(home: &Home) -> u64 {
    let newest = tlog::pick_newest(home, &Action::CONFIG, |entry| {
        String::from_utf8(inlined(&entry.subject))
            .ok()?
            .strip_prefix(SUBJECT)?
            .parse()
            .ok()
    });
    newest.ok().flatten().unwrap_or(0)
}
