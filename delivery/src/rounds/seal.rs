//! Ends a round: stores its changes, and only then signs its entry.

use protocol::log::entry::Action;
use tlog::{Event, OwnLog, now_ms, statement::stored::digest};

use super::{
    RoundLog,
    collect::Collector,
    guard::{self, Hold},
};
use crate::{
    DeliveryError,
    error::random,
    files,
    format::round::{Changes, Map, Round},
    roster::Roster,
};

#[derive(Clone, Copy, Debug)]
pub enum Sealed {
    Round(Round),
    /// The log may be older than a copy of it, so nothing was signed. The next round covers the deliveries of this one.
    Held(Hold),
}

/// Adds one entry with the present state of all tenants of a roster.
pub fn seal(log: &RoundLog, roster: &Roster, session: [u8; 16]) -> Result<Sealed, DeliveryError> {
    let _lock = log.lock()?;
    let time_ms = now_ms();
    let tenants = roster.tenants()?;
    let directories = roster.directories()?;
    if let Some(hold) = guard::check(log, &tenants, &directories, session)? {
        return Ok(Sealed::Held(hold));
    }
    let home = log.home()?;
    let writer = OwnLog::new(&home, session);
    // This publishes the entry of a run that was killed.
    let seq = writer.record(time_ms, &[])?.size;
    let mut leaves = log.leaves()?;
    let old_names = log.read_names();
    let mut names = old_names.clone();
    let mut collector = Collector {
        origin: log.origin(),
        leaves: &leaves,
        names: &mut names,
    };
    let changes = Changes::new(random()?, collector.changes(&tenants));
    let base = leaves.seq;
    leaves.apply(seq, &changes)?;
    let bytes = changes.encode();
    files::write(&log.changes_file(seq), &bytes)?;
    if names != old_names {
        files::write_state(&log.names_file(), &names)?;
    }
    let round = Round {
        seq,
        time_ms,
        changes: digest(&bytes),
        root: Map::new(&leaves).root(),
        base,
        max_age_s: leaves.max_age_s(),
    };
    writer.record(
        time_ms,
        &[Event {
            subject: round.subjects(),
            ..Event::success(Action::ROUND)
        }],
    )?;
    guard::update_spares(log, &directories);
    if let Err(error) = log.cache(&leaves) {
        tracing::info!(%error, "cannot cache the leaves of a round");
    }
    Ok(Sealed::Round(round))
}

/// Adds a round after the end of a promise, if the server has rounds. No run may follow, and auditors would wait for one.
pub fn seal_if_any(roster: &Roster, session: [u8; 16]) -> Result<(), DeliveryError> {
    RoundLog::open(roster.home())?.map_or(Ok(()), |log| seal(&log, roster, session).map(drop))
}
