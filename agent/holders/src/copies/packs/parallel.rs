//! Runs several requests at a time, because each waits for a round trip.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use crate::copies::CopyError;

/// Number of requests at a time that each hold a pack in memory.
pub(super) const LARGE_REQUESTS: usize = 4;
pub(crate) const SMALL_REQUESTS: usize = 16;

/// Calls `work` for each item, and returns the results in the order of the items. Takes no more items after an error.
pub(crate) fn parallel<I: Iterator + Send, R: Send>(
    threads: usize,
    items: I,
    work: impl Fn(I::Item) -> Result<R, CopyError> + Sync,
) -> Result<Vec<R>, CopyError> {
    let threads = items
        .size_hint()
        .1
        .map_or(threads, |most| most.min(threads));
    let (items, has_failed) = (Mutex::new(items.enumerate()), AtomicBool::new(false));
    let next = || {
        let mut items = items.lock().expect("no panic while it is held");
        (!has_failed.load(Ordering::Relaxed))
            .then(|| items.next())
            .flatten()
    };
    let run = || {
        let results = std::iter::from_fn(&next).map(|(index, item)| {
            let result = work(item).inspect_err(|_| has_failed.store(true, Ordering::Relaxed));
            (index, result)
        });
        results.collect::<Vec<_>>()
    };
    let mut results: Vec<_> = thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(run)).collect();
        let joined = workers.into_iter().map(|worker| worker.join());
        joined
            .flat_map(|results| results.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
