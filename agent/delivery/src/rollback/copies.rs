//! Compares hosted homes with their copies at the holders of a plan.
//!
//! These holders have no log, so a later copy is only a claim, and returns no entries.

use std::path::Path;

use cid::Cid;
use holders::copies::{Caller, Environment, Records, Settings};
use jiff::Timestamp;
use snapshot::{home::Home, name::Name, progress::Progress};

use super::{
    is_stopped,
    poll::{TIMEOUT, compare},
    removal,
    restore::Restore,
};
use crate::{DeliveryError, TenantLog, files, pause::own_log};

/// Pauses each home that does not know its newest copy in one of these directories or buckets, or was removed according to one.
pub fn ask_holders(
    server: &Path,
    names: &[Name],
    homes: &[&Path],
    environment: &Environment,
    session: [u8; 16],
) {
    let mut holders = Vec::new();
    for name in names {
        // A backup can be older than the first copy of its tenant.
        let shared = Settings::find(server, name).ok().map(|mut shared| {
            shared.options.folder = None;
            shared
        });
        holders.extend(homes.iter().filter_map(|&home| {
            let own = Settings::find(home, name).ok();
            Some((home, own.or_else(|| shared.clone())?))
        }));
    }
    compare(&holders, |home, holder| {
        let caller = Caller {
            home: &Home::open(home)?,
            session,
            actor: None,
            environment,
            progress: &Progress::default(),
        };
        if !is_ahead(caller, holder)? {
            return removal::ask(caller, holder);
        }
        let mut restore = Restore::lock(home, session)?;
        if is_stopped(home)? {
            return Ok(());
        }
        restore.pause.holder = Some(holder.name.to_string());
        restore.save()
    });
}

fn is_ahead(caller: Caller<'_>, holder: &Settings) -> Result<bool, DeliveryError> {
    let home = caller.home.path();
    // List the holder first: it is written after the records and the log, so a concurrent copy cannot look unknown.
    let listed = holder.list_snapshots(caller, TIMEOUT)?;
    files::refresh(home)?;
    let records = Records::read(home, &holder.name)?;
    let is_recorded = |root: &Cid| records.get(root).is_some();
    if knows_newest(&listed, is_recorded) {
        return Ok(false);
    }
    let TenantLog {
        deliveries,
        resumed,
        ..
    } = TenantLog::abridged(home, &own_log(home)?)?;
    // After a confirmed restore, a lost delivery stays the newest one until the next copy.
    let is_confirmed = resumed.is_some_and(|resumed| {
        let mut later = deliveries.iter().filter(|one| one.seq >= resumed);
        later.all(|one| {
            records
                .get(&one.root)
                .is_none_or(|copy| copy.since.is_none())
        })
    });
    let is_known = |root: &Cid| is_recorded(root) || deliveries.iter().any(|one| one.root == *root);
    Ok(!is_confirmed && !knows_newest(&listed, is_known))
}

/// Returns true if the newest copy is known, or there is none. Older copies are ignored, because an earlier restore can have left them.
fn knows_newest(listed: &[(Cid, Option<Timestamp>)], is_known: impl Fn(&Cid) -> bool) -> bool {
    let newest = listed
        .iter()
        .map(|(root, time)| (time, is_known(root)))
        .max();
    newest.is_none_or(|(_, is_known)| is_known)
}
