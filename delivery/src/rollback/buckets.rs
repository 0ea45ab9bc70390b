//! Compares the logs of hosted homes with the bundles in the buckets of their tenants.

use std::{
    collections::HashMap,
    path::Path,
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use holders::copies::{Caller, Environment, Settings};
use snapshot::{home::Home, progress::Progress};

use super::{is_stopped, restore::Restore};
use crate::{DeliveryError, bucket, pause::own_log};

const THREADS_MAX: usize = 8;
/// Time without an answer after which a bucket counts as silent.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Number of silent buckets in a row after which the others at their endpoint are not asked.
const SILENCES_MAX: usize = 16;
/// Number of bytes at the start of a bundle that contain its checkpoint.
const START_LEN: u64 = 64 << 10;

/// Pauses each home whose bucket has a longer log, and takes the entries. A bucket that cannot be read proves nothing.
pub fn ask_buckets(homes: &[&Path], session: [u8; 16]) {
    let buckets = homes.iter();
    let buckets =
        Vec::from_iter(buckets.filter_map(|&home| Some((home, bucket::find(home).ok()??))));
    let next = AtomicUsize::new(0);
    let silences = Mutex::new(HashMap::<Option<String>, usize>::new());
    let silences = || silences.lock().expect("no panic while it is held");
    let work = || {
        while let Some((home, bucket)) = buckets.get(next.fetch_add(1, Ordering::Relaxed)) {
            let endpoint = &bucket.options.endpoint;
            if silences().get(endpoint) >= Some(&SILENCES_MAX) {
                continue;
            }
            let began = Instant::now();
            if let Err(error) = ask(home, bucket, session) {
                tracing::info!(%error, home = %home.display(), "cannot read the log in a bucket");
                let is_silent = began.elapsed() >= TIMEOUT;
                *silences().entry(endpoint.clone()).or_default() += usize::from(is_silent);
            } else {
                silences().remove(endpoint);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..buckets.len().min(THREADS_MAX) {
            scope.spawn(work);
        }
    });
}

fn ask(home: &Path, bucket: &Settings, session: [u8; 16]) -> Result<(), DeliveryError> {
    let caller = Caller {
        home: &Home::open(home)?,
        session,
        actor: None,
        environment: &Environment::new([]),
        progress: &Progress::default(),
    };
    let read = |len| bucket.read_file_start(caller, bucket::LOG_FILE, len, TIMEOUT);
    let claimed = tlog::claimed_log_size(&read(START_LEN)?);
    // The tenant can write anything there, so an invalid file is no failure.
    let longer = if claimed > Some(own_log(home)?.head().size) {
        tlog::read_excerpt(&read(u64::MAX)?[..]).ok()
    } else {
        None
    };
    if longer.is_none() && !is_stopped(home)? {
        return Ok(());
    }
    let mut restore = Restore::lock(home, session)?;
    if let Some(copy) = &longer {
        restore.take(copy)?;
    }
    if is_stopped(home)? {
        restore.pause.has_read_bucket = true;
        restore.settle()?;
    }
    Ok(())
}
