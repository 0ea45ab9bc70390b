//! Records the removal of a tenant where a restore of the roster does not undo it: in the removed home, and at the server's holders.

use std::{fs, path::Path};

use holders::copies::{Caller, Settings};
use snapshot::{clock::now_ms, home::Home, progress::Progress};

use super::{
    environment,
    poll::{TIMEOUT, poll},
    shared,
};
use crate::{
    DeliveryError, files, homes,
    pause::Overruled,
    roster::{Roster, pauses::roster_of},
};

/// File with the time of the removal, in milliseconds since 1970.
const FILE: &str = "removed.txt";
const FILE_LEN_MAX: u64 = 32;

/// Records a removal that the roster has, wherever that is possible now. `home` is the new path.
pub fn record_removal(roster: &Roster, home: &Path, session: [u8; 16]) {
    if !roster.knows_removal(home).unwrap_or(false) {
        return;
    }
    let time = now_ms().to_string().into_bytes();
    if let Err(error) = files::write(&files::path(home, FILE), &time) {
        tracing::info!(%error, "cannot mark a removed home");
    }
    at_holders(roster, &[home], session, |caller, holder| {
        // Unlike a write, this gives up soon.
        holder.list_snapshots(caller, TIMEOUT)?;
        Ok(holder.put_files(caller, vec![(FILE.to_owned(), time.clone())])?)
    });
}

/// Tells the roster which of these restored homes belong to removed tenants.
pub fn find_removals(roster: &Roster, restored: &[&Path], session: [u8; 16]) {
    for home in restored {
        if let Err(error) = find_removed_home(home) {
            tracing::info!(%error, "cannot compare a home with the removed ones");
        }
    }
    at_holders(roster, restored, session, ask);
}

/// Tells the roster of a removal that a holder knows.
pub(super) fn ask(caller: Caller<'_>, holder: &Settings) -> Result<(), DeliveryError> {
    let record = holder.read_file_start(caller, FILE, FILE_LEN_MAX, TIMEOUT)?;
    take(caller.home.path(), &record)
}

fn find_removed_home(home: &Path) -> Result<(), DeliveryError> {
    let prefix = format!("{}-", home.file_name().unwrap_or_default().display());
    let entries = fs::read_dir(home.with_file_name(homes::REMOVED));
    for entry in entries.into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(&prefix)
            && let Some(record) = files::read(&files::path(&entry.path(), FILE))?
            && Home::open(&entry.path())?.peer_id() == Home::open(home)?.peer_id()
        {
            take(home, &record)?;
        }
    }
    Ok(())
}

fn take(home: &Path, record: &[u8]) -> Result<(), DeliveryError> {
    // The operator could not overrule a time in the future.
    if let Ok(time_ms) = String::from_utf8_lossy(record).parse::<u64>()
        && time_ms <= now_ms()
        && time_ms > Overruled::read(home)?.taken_back_ms
        && let Some((roster, name)) = roster_of(home)
    {
        roster.recall_removal(&name)?;
    }
    Ok(())
}

fn at_holders(
    roster: &Roster,
    paths: &[&Path],
    session: [u8; 16],
    work: impl Fn(Caller<'_>, &Settings) -> Result<(), DeliveryError> + Sync,
) {
    let mut holders = Vec::new();
    for &home in paths {
        holders.extend(
            shared::list(roster.home(), home)
                .into_iter()
                .map(|one| (home, one)),
        );
    }
    let environment = &environment();
    poll(&holders, |home, holder| {
        let caller = Caller {
            home: &Home::open(home)?,
            session,
            actor: None,
            environment,
            progress: &Progress::default(),
        };
        work(caller, holder)
    });
}
