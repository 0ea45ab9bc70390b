//! Works on several tenants at once, and hands the results to the thread of the command.

mod limits;

use std::{
    collections::{BTreeMap, VecDeque},
    panic::{self, AssertUnwindSafe},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use crossbeam_channel::bounded;

use self::limits::Limits;
use crate::{Error, Observer, Session, session::TenantSessions};

/// Interval for checking whether the command was interrupted.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time without progress after which a copy lets another one begin.
const PATIENCE: Duration = Duration::from_secs(1);

/// Queue in which a job waits for its next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    /// Work in a home.
    Local,
    /// Work in a home that begins when no other such work runs or waits.
    Alone,
    /// Work that can wait for a holder. It never takes the place of work in a home.
    Remote,
}

/// New jobs. One without a lane is done.
pub type Arrivals<J> = Vec<(Option<Lane>, J)>;
/// Takes the number of jobs that can begin at once. It is called often, until it returns `None`.
type Feed<'a, J> = &'a mut dyn FnMut(usize) -> Result<Option<Arrivals<J>>, Error>;

/// Source of sessions for one step of a job.
pub struct Worker<'a> {
    sessions: &'a TenantSessions,
    bytes: Arc<AtomicU64>,
}

impl Worker<'_> {
    pub fn open(&self, home: &Path, observer: impl Observer + 'static) -> Session {
        let mut session = self.sessions.open(home, observer);
        session.progress.bytes_read = self.bytes.clone();
        session
    }
}

/// Calls `step` with each job on other threads until it names no further lane, and then `on_done` on this thread.
///
/// If the command is interrupted, or `on_done` fails, interrupts the running steps, and begins no more.
pub fn run<J: Send>(
    session: &Session,
    jobs: impl IntoIterator<Item = (Lane, J)>,
    step: impl Fn(&Worker<'_>, &mut J) -> Option<Lane> + Sync,
    on_done: impl FnMut(J) -> Result<(), Error>,
) -> Result<(), Error> {
    run_fed(
        usize::MAX,
        session,
        jobs,
        &mut |_| Ok(None),
        step,
        |_| false,
        on_done,
    )
}

/// Does the same as [`run`] with at most `busy_max` steps in homes at once, and with further jobs from `feed`.
///
/// After an interruption, `on_done` still gets the jobs for which `is_news` is true, even if they have further steps.
pub fn run_fed<J: Send>(
    busy_max: usize,
    session: &Session,
    jobs: impl IntoIterator<Item = (Lane, J)>,
    feed: Feed<'_, J>,
    step: impl Fn(&Worker<'_>, &mut J) -> Option<Lane> + Sync,
    is_news: impl Fn(&J) -> bool,
    mut on_done: impl FnMut(J) -> Result<(), Error>,
) -> Result<(), Error> {
    let sessions = &TenantSessions::of(session);
    let step = &step;
    let mut limits = Limits::of_process();
    limits.busy = limits.busy.min(busy_max);
    let mut queues = Queues::new(limits);
    for (lane, job) in jobs {
        queues.push(lane, job);
    }
    let (sender, results) = bounded(queues.limits.total);
    let sender = &sender;
    thread::scope(|scope| {
        let mut outcome = Ok(());
        let mut done = Vec::new();
        let mut is_fed = true;
        loop {
            outcome = outcome.and_then(|()| session.stop_if_overdue());
            if is_fed && outcome.is_ok() {
                match feed(queues.room()) {
                    Ok(Some(arrivals)) => {
                        for (lane, job) in arrivals {
                            match lane {
                                Some(lane) => queues.push(lane, job),
                                None => done.push(job),
                            }
                        }
                    }
                    Ok(None) => is_fed = false,
                    Err(error) => outcome = Err(error),
                }
            }
            while outcome.is_ok()
                && let Some((number, mut job)) = queues.begin(Instant::now())
            {
                let bytes = queues.running[&number].bytes.clone();
                scope.spawn(move || {
                    let worker = Worker { sessions, bytes };
                    let next = panic::catch_unwind(AssertUnwindSafe(|| step(&worker, &mut job)));
                    // The receiver outlives the threads.
                    let _ = sender.send((number, job, next));
                });
            }
            if outcome.is_err() {
                done.extend(queues.waiting.iter_mut().flat_map(std::mem::take));
            }
            // Report results after starting the next steps, so that no worker is idle meanwhile.
            for job in done.drain(..) {
                if outcome.is_ok() || is_news(&job) {
                    outcome = outcome.and(on_done(job));
                }
            }
            if outcome.is_err() {
                sessions.interrupt();
            }
            if queues.running.is_empty() && !(is_fed && outcome.is_ok()) {
                return outcome;
            }
            let first = results.recv_timeout(POLL_INTERVAL).ok();
            for (number, job, next) in first.into_iter().chain(results.try_iter()) {
                queues.running.remove(&number);
                match next {
                    Ok(Some(lane)) => queues.push(lane, job),
                    Ok(None) => done.push(job),
                    Err(payload) => {
                        sessions.interrupt();
                        panic::resume_unwind(payload);
                    }
                }
            }
        }
    })
}

struct Queues<J> {
    limits: Limits,
    /// By lane.
    waiting: [VecDeque<J>; 3],
    /// By the number of the step.
    running: BTreeMap<usize, Running>,
    begun: usize,
}

struct Running {
    lane: Lane,
    bytes: Arc<AtomicU64>,
    /// Value of `bytes`, and the time when it was first seen.
    seen: (u64, Instant),
}

impl<J> Queues<J> {
    fn new(limits: Limits) -> Self {
        Self {
            limits,
            waiting: Default::default(),
            running: BTreeMap::new(),
            begun: 0,
        }
    }

    fn push(&mut self, lane: Lane, job: J) {
        self.waiting[lane as usize].push_back(job);
    }

    /// Returns the number of further local jobs that would not have to wait.
    fn room(&self) -> usize {
        let local = self.running.values().filter(|one| one.lane != Lane::Remote);
        self.limits
            .busy
            .saturating_sub(local.count() + self.waiting[Lane::Local as usize].len())
    }

    /// Dequeues a job that can start, and marks it as running. Returns it with the number of its step.
    fn begin(&mut self, now: Instant) -> Option<(usize, J)> {
        let lane = self.open_lane(now)?;
        let job = self.waiting[lane as usize].pop_front()?;
        let running = Running {
            lane,
            bytes: Arc::default(),
            seen: (0, now),
        };
        self.begun += 1;
        self.running.insert(self.begun, running);
        Some((self.begun, job))
    }

    fn open_lane(&mut self, now: Instant) -> Option<Lane> {
        let Limits { busy, total } = self.limits;
        let mut local = 0;
        let mut copying = 0;
        for running in self.running.values_mut() {
            if running.lane != Lane::Remote {
                local += 1;
            } else if running.makes_progress(now) {
                copying += 1;
            }
        }
        let waits = |lane: Lane| !self.waiting[lane as usize].is_empty();
        // Local steps have priority, so copies get only the remaining workers.
        if self.running.len() >= total {
            None
        } else if waits(Lane::Local) && local < busy {
            Some(Lane::Local)
        } else if waits(Lane::Alone) && local == 0 {
            Some(Lane::Alone)
        } else {
            (copying < busy).then_some(Lane::Remote)
        }
    }
}

impl Running {
    fn makes_progress(&mut self, now: Instant) -> bool {
        let bytes = self.bytes.load(Ordering::Relaxed);
        if bytes != self.seen.0 {
            self.seen = (bytes, now);
        }
        now.duration_since(self.seen.1) < PATIENCE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queues(busy: usize, total: usize, jobs: &[(Lane, &str)]) -> Queues<char> {
        let mut queues = Queues::new(Limits { busy, total });
        for (lane, names) in jobs {
            names.chars().for_each(|name| queues.push(*lane, name));
        }
        queues
    }

    fn begin_all(queues: &mut Queues<char>, now: Instant) -> String {
        std::iter::from_fn(|| Some(queues.begin(now)?.1)).collect()
    }

    #[test]
    fn silent_copies_make_way_for_other_copies_and_never_displace_exports() {
        let queues = &mut queues(1, 3, &[(Lane::Remote, "xyz"), (Lane::Local, "ab")]);
        let start = Instant::now();
        assert_eq!(begin_all(queues, start), "ax");
        queues.running[&2].bytes.store(1, Ordering::Relaxed);
        assert_eq!(begin_all(queues, start + PATIENCE), "");
        assert_eq!(begin_all(queues, start + 2 * PATIENCE), "y");
        assert_eq!(begin_all(queues, start + 3 * PATIENCE), "");
        queues.running.remove(&1);
        assert_eq!(begin_all(queues, start + 3 * PATIENCE), "b");
    }

    #[test]
    fn second_attempts_run_last_and_one_at_a_time() {
        let queues = &mut queues(2, 9, &[(Lane::Alone, "xy"), (Lane::Local, "abc")]);
        for expected in ["ab", "c", "x", "y", ""] {
            assert_eq!(begin_all(queues, Instant::now()), expected);
            queues.running.clear();
        }
    }
}
