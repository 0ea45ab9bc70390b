//! Runs requests on several threads, and returns their results in order.

use std::{
    collections::VecDeque,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use crossbeam_channel::{Receiver, Sender, bounded};

/// Number of requests at a time.
const THREADS: usize = 16;
/// Maximum number of jobs whose results are not taken yet.
const JOBS_MAX: usize = 128;
/// Size in bytes of the data of these jobs from which no further one begins.
const SIZE_MAX: u64 = 24 << 20;

/// Queue of jobs `J` with results `R`.
pub(in crate::files) struct Pool<'a, J, R> {
    jobs: Sender<(J, Sender<R>)>,
    pending: VecDeque<(Receiver<R>, u64)>,
    size: u64,
    is_dropped: &'a AtomicBool,
}

/// Calls `body` with a pool that runs `work`. Afterwards, waits for the jobs that have begun, and drops the others.
pub(in crate::files) fn with_pool<J: Send, R: Send, T>(
    work: impl Fn(J) -> R + Sync,
    body: impl FnOnce(&mut Pool<'_, J, R>) -> T,
) -> T {
    let (jobs, queue) = bounded::<(J, Sender<R>)>(JOBS_MAX);
    let is_dropped = AtomicBool::new(false);
    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                let is_wanted = |_: &(J, Sender<R>)| !is_dropped.load(Ordering::Relaxed);
                for (job, result) in queue.iter().take_while(is_wanted) {
                    let _maybe_unwanted = result.send(work(job));
                }
            });
        }
        body(&mut Pool {
            jobs,
            pending: VecDeque::new(),
            size: 0,
            is_dropped: &is_dropped,
        })
    })
}

/// Passes the result of each job to `take`, until that fails. A job comes with the size of its data in bytes.
pub(in crate::files) fn for_each<J: Send, R: Send, E>(
    jobs: impl IntoIterator<Item = (J, u64)>,
    work: impl Fn(J) -> R + Sync,
    mut take: impl FnMut(R) -> Result<(), E>,
) -> Result<(), E> {
    with_pool(work, |pool| {
        for (job, size) in jobs {
            pool.push(job, size, &mut take)?;
        }
        pool.finish(take)
    })
}

impl<J, R> Pool<'_, J, R> {
    /// Adds a job with `size` bytes of data. Then passes results to `take` until there is room for another job.
    pub(in crate::files) fn push<E>(
        &mut self,
        job: J,
        size: u64,
        mut take: impl FnMut(R) -> Result<(), E>,
    ) -> Result<(), E> {
        let (sender, result) = bounded(1);
        let is_sent = self.jobs.send((job, sender)).is_ok();
        assert!(is_sent, "the queue outlives the pool");
        self.pending.push_back((result, size));
        self.size += size;
        while self.pending.len() >= JOBS_MAX || self.size >= SIZE_MAX {
            self.pop().map_or(Ok(()), &mut take)?;
        }
        Ok(())
    }

    /// Passes the results of all jobs so far to `take`.
    pub(in crate::files) fn finish<E>(
        &mut self,
        take: impl FnMut(R) -> Result<(), E>,
    ) -> Result<(), E> {
        std::iter::from_fn(|| self.pop()).try_for_each(take)
    }

    /// Waits for all jobs so far, and drops their results.
    pub(in crate::files) fn discard(&mut self) {
        while self.pop().is_some() {}
    }

    fn pop(&mut self) -> Option<R> {
        let (result, size) = self.pending.pop_front()?;
        self.size -= size;
        Some(result.recv().expect("no job panics"))
    }
}

impl<J, R> Drop for Pool<'_, J, R> {
    fn drop(&mut self) {
        self.is_dropped.store(true, Ordering::Relaxed);
    }
}
