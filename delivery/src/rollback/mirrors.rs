//! Takes back the entries that the mirrors of a restored home show to their readers.

use std::{path::Path, sync::Mutex};

use holders::copies::{Caller, Settings};
use protocol::log::checkpoint::UnverifiedCheckpoint;
use serde_bytes::ByteBuf;
use snapshot::{home::Home, progress::Progress};
use tlog::excerpt::{Excerpt, Relation};

use super::{
    poll::{TIMEOUT, poll},
    shared,
};
use crate::{
    DeliveryError,
    format::mirror::ENCRYPTED_FOLDER,
    pause::own_log,
    roster::guard::roster_of,
    rounds::RoundLog,
    tail::{self, Tail},
};

/// Returns the copies that are longer than the log of a home, shortest first. The log of rounds takes its entries at once.
pub(super) fn longer_copies(home: &Path, session: [u8; 16]) -> Vec<Excerpt> {
    let copies = Mutex::new(Vec::new());
    each_longer_copy(&[home], session, |_, copy| {
        copies.lock().expect("no panic while it is held").push(copy);
        Ok(())
    });
    let mut copies = copies.into_inner().expect("no panic while it is held");
    copies.sort_by_key(Excerpt::size);
    copies
}

/// Like [`longer_copies`], for many homes and in any order.
pub(super) fn each_longer_copy(
    homes: &[&Path],
    session: [u8; 16],
    take: impl Fn(&Path, Excerpt) -> Result<(), DeliveryError> + Sync,
) {
    let holders: Vec<_> = homes
        .iter()
        .flat_map(|&home| holders_of(home).into_iter().map(move |one| (home, one)))
        .collect();
    poll(&holders, |home, holder| {
        let Some(Tail { log, rounds }) = read(home, holder, session)? else {
            return Ok(());
        };
        let copy = Excerpt {
            checkpoint: UnverifiedCheckpoint::parse(&log.checkpoint)
                .map_err(tlog::LogError::from)?,
            first: log.first,
            entries: log.entries.into_iter().map(ByteBuf::into_vec).collect(),
        };
        match copy.compare(&own_log(home)?)? {
            Relation::Longer => take(home, copy)?,
            Relation::Contained => {}
            // A former holder can keep a history that the operator has given up.
            Relation::Contradicts | Relation::Unproven => return Ok(()),
        }
        if let Some(part) = rounds
            && let Some(own) = RoundLog::of_hosted(home)?
            && own.origin() == part.origin
        {
            own.take_back(&part)?;
        }
        Ok(())
    });
}

fn holders_of(home: &Path) -> Vec<Settings> {
    let mut holders = Settings::list(home).unwrap_or_default();
    // A backup can be older than the first copy of its tenant.
    let of_server = roster_of(home).and_then(|(roster, _)| Settings::list(roster.home()).ok());
    for mut holder in of_server.unwrap_or_default() {
        if holders.iter().all(|own| own.name != holder.name) {
            holder.options.folder = None;
            holders.push(holder);
        }
    }
    holders.retain(|one| one.name.as_str() != Settings::TENANT_BUCKET);
    holders
}

fn read(home: &Path, holder: &Settings, session: [u8; 16]) -> Result<Option<Tail>, DeliveryError> {
    let caller = Caller {
        home: &Home::open(home)?,
        session,
        actor: None,
        environment: &shared::environment(),
        progress: &Progress::default(),
    };
    let name = format!("{ENCRYPTED_FOLDER}/{}", tail::FILE);
    let bytes = holder.read_file_start(caller, &name, tail::SIZE_MAX, TIMEOUT)?;
    Ok(tail::open(caller.home, &bytes))
}
