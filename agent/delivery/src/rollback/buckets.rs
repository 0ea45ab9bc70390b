//! Compares the logs of hosted homes with the bundles in the buckets of their tenants.

use std::path::Path;

use holders::copies::{Caller, Environment, Settings};
use snapshot::{home::Home, progress::Progress};

use super::{
    is_stopped,
    poll::{TIMEOUT, compare},
    restore::Restore,
};
use crate::{DeliveryError, bucket, pause::own_log};

/// Pauses each home whose bucket has a longer log, and takes the entries. A bucket that cannot be read proves nothing.
pub fn ask_buckets(homes: &[&Path], session: [u8; 16]) {
    let buckets = homes.iter();
    let buckets =
        Vec::from_iter(buckets.filter_map(|&home| Some((home, bucket::find(home).ok()??))));
    compare(&buckets, |home, bucket| ask(home, bucket, session));
}

fn ask(home: &Path, bucket: &Settings, session: [u8; 16]) -> Result<(), DeliveryError> {
    let caller = Caller {
        home: &Home::open(home)?,
        session,
        actor: None,
        environment: &Environment::new([]),
        progress: &Progress::default(),
    };
    let size = own_log(home)?.head().size;
    let mut longer = Vec::new();
    for name in [bucket::LOG_FILE, bucket::LOG_END_FILE] {
        let read = |len| bucket.read_file_start(caller, name, len, TIMEOUT);
        // The tenant can write anything there, so an invalid file is no failure.
        if tlog::claimed_log_size(&read(bucket::LOG_START_LEN)?) > Some(size) {
            longer.extend(tlog::read_excerpt(&read(u64::MAX)?[..]).ok());
        }
    }
    if longer.is_empty() && !is_stopped(home)? {
        return Ok(());
    }
    let mut restore = Restore::lock(home, session)?;
    for copy in &longer {
        restore.take(copy)?;
    }
    if is_stopped(home)? {
        restore.pause.has_read_bucket = true;
        restore.settle()?;
    }
    Ok(())
}
