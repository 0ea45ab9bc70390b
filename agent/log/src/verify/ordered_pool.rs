//! Processes the parts of a log on all cores, and returns the results in order.

use std::{
    collections::VecDeque,
    thread::{self, Scope},
};

use crossbeam_channel::{Receiver, Sender, bounded};

/// Maximum number of pending parts per core. This bounds the memory use.
const PARTS_PER_CORE: usize = 2;

/// Queue of parts that the threads of a scope process.
pub(crate) struct OrderedPool<T, R> {
    parts: Sender<(T, Sender<R>)>,
    pending: VecDeque<Receiver<R>>,
    pending_max: usize,
}

impl<T: Send, R: Send> OrderedPool<T, R> {
    /// Starts one thread per core.
    pub(crate) fn start<'scope>(
        scope: &'scope Scope<'scope, '_>,
        work: impl Fn(T) -> R + Copy + Send + 'scope,
    ) -> Self
    where
        T: 'scope,
        R: 'scope,
    {
        let cores = thread::available_parallelism()
            .map_or(1, usize::from)
            .min(64);
        let pending_max = PARTS_PER_CORE * cores;
        let (parts, todo) = bounded::<(T, Sender<R>)>(pending_max);
        for _ in 0..cores {
            let todo = todo.clone();
            scope.spawn(move || {
                for (part, done) in todo {
                    // Sending fails if the caller stopped after an error.
                    let _ = done.send(work(part));
                }
            });
        }
        Self {
            parts,
            pending: VecDeque::new(),
            pending_max,
        }
    }

    /// Queues a part. If the queue is full, waits for the oldest result and returns it.
    pub(crate) fn push(&mut self, part: T) -> Option<R> {
        let first = if self.pending.len() < self.pending_max {
            None
        } else {
            self.next()
        };
        let (done, outcome) = bounded(1);
        let sent = self.parts.send((part, done));
        sent.expect("its threads end when this does");
        self.pending.push_back(outcome);
        first
    }

    /// Waits for the oldest pending result. Returns `None` if there is none.
    pub(crate) fn next(&mut self) -> Option<R> {
        let first = self.pending.pop_front()?;
        Some(first.recv().expect("a thread that panics ends the scope"))
    }
}
