//! Asks the holders of a hosted home before a process first signs in it. A reset of the whole disk leaves no other trace.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    slice,
    sync::{Arc, Mutex, OnceLock},
    time::{Duration, Instant},
};

use holders::copies::Settings;
use tlog::hosted;

use super::{
    buckets::ask_buckets,
    copies::ask_holders,
    environment,
    poll::{TIMEOUT, was_compared},
    shared,
};
use crate::{bucket, roster::pauses::roster_of};

/// Time for which a silent holder is not asked for further homes.
const SILENCE: Duration = Duration::from_secs(60);

static HOMES: Mutex<BTreeMap<PathBuf, Arc<OnceLock<()>>>> = Mutex::new(BTreeMap::new());
/// Time of the last silence, by the address of the holder.
static SILENCES: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

/// Pauses a hosted home if its bucket or a holder of the server is ahead of it. Later calls only wait for the first one.
///
/// The caller must not have the lock of the account.
pub(crate) fn ask_once(home: &Path, session: [u8; 16]) {
    if !hosted::is_hosted(home) {
        return;
    }
    let mut homes = HOMES.lock().expect("no panic while it is held");
    let once = homes.entry(home.to_owned()).or_default().clone();
    drop(homes);
    once.get_or_init(|| ask(home, session));
}

fn ask(home: &Path, session: [u8; 16]) {
    if Settings::list(home).is_ok_and(|all| all.iter().all(|one| was_compared(home, one)))
        || hosted::is_paused(home).unwrap_or(true)
    {
        return;
    }
    // A confined job finds no roster. Its server has asked for it.
    let Some((roster, _)) = roster_of(home) else {
        return;
    };
    if let Ok(Some(own)) = bucket::find(home) {
        ask_if_due(home, &own, || ask_buckets(&[home], session));
    }
    for holder in shared::list(roster.home(), home) {
        let names = slice::from_ref(&holder.name);
        ask_if_due(home, &holder, || {
            ask_holders(roster.home(), names, &[home], &environment(), session);
        });
    }
}

fn ask_if_due(home: &Path, holder: &Settings, ask: impl FnOnce()) {
    let silences = || SILENCES.lock().expect("no panic while it is held");
    let address = holder.address.in_log();
    let is_silent = silences()
        .get(&address)
        .is_some_and(|time| time.elapsed() < SILENCE);
    if is_silent || was_compared(home, holder) {
        return;
    }
    let began = Instant::now();
    ask();
    if began.elapsed() >= TIMEOUT {
        silences().insert(address, Instant::now());
    }
}
