//! Asks the holders of many hosted homes, without a long wait for silent ones.

use std::{
    borrow::Borrow,
    collections::{BTreeSet, HashMap},
    path::{Path, PathBuf},
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use holders::copies::Settings;

use crate::DeliveryError;

const THREADS_MAX: usize = 8;
/// Time without an answer after which a bucket counts as silent.
pub(super) const TIMEOUT: Duration = Duration::from_secs(2);
/// Number of silent buckets in a row after which the others at their endpoint are not asked.
const SILENCES_MAX: usize = 16;

/// Homes, with the names of the holders that this process has compared them with, or has tried to.
static COMPARED: Mutex<BTreeSet<(PathBuf, String)>> = Mutex::new(BTreeSet::new());

pub(super) fn was_compared(home: &Path, holder: &Settings) -> bool {
    let compared = COMPARED.lock().expect("no panic while it is held");
    compared.contains(&(home.to_owned(), holder.name.to_string()))
}

/// Like [`poll`], but spares these holders a further request before the first signature.
pub(super) fn compare(
    holders: &[(&Path, Settings)],
    ask: impl Fn(&Path, &Settings) -> Result<(), DeliveryError> + Sync,
) {
    poll(holders, ask);
    let mut compared = COMPARED.lock().expect("no panic while it is held");
    compared.extend(
        holders
            .iter()
            .map(|(home, holder)| (home.to_path_buf(), holder.name.to_string())),
    );
}

/// Calls `ask` for each home with its holder. A holder that cannot be read proves nothing.
pub(super) fn poll<H: Borrow<Settings> + Sync>(
    holders: &[(&Path, H)],
    ask: impl Fn(&Path, &H) -> Result<(), DeliveryError> + Sync,
) {
    let next = AtomicUsize::new(0);
    let silences = Mutex::new(HashMap::<Option<String>, usize>::new());
    let silences = || silences.lock().expect("no panic while it is held");
    let work = || {
        while let Some((home, holder)) = holders.get(next.fetch_add(1, Ordering::Relaxed)) {
            let endpoint = &holder.borrow().options.endpoint;
            if silences().get(endpoint) >= Some(&SILENCES_MAX) {
                continue;
            }
            let began = Instant::now();
            if let Err(error) = ask(home, holder) {
                tracing::info!(%error, home = %home.display(), "cannot compare a home with its holder");
                let is_silent = began.elapsed() >= TIMEOUT;
                *silences().entry(endpoint.clone()).or_default() += usize::from(is_silent);
            } else {
                silences().remove(endpoint);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..holders.len().min(THREADS_MAX) {
            scope.spawn(work);
        }
    });
}
