//! Threads of the agent that do the work of each holder, so that a slow holder delays no other one.

use std::{
    collections::BTreeMap,
    io,
    path::PathBuf,
    sync::atomic::Ordering,
    thread::{self, JoinHandle},
    time::{Duration, Instant, SystemTime},
};

use cid::Cid;
use network::retry::Backoff;
use snapshot::{home::Home, name::Name, progress::Progress};
use tokio::sync::watch;

use super::{
    Caller, Copier, CopyError, Depth, Due, Environment, Records, Settings, copier::describe,
    lock_file::LockFile,
};
use crate::holder::{PeerError, settings};

/// Interval for looking for new log entries and changed holders.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Interval for looking for work if nothing has changed.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_DELAY_MIN: Duration = Duration::from_secs(2);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(10 * 60);
/// Lets a peer that was offline get its copies within a minute.
const OFFLINE_DELAY_MAX: Duration = Duration::from_secs(30);
/// Number of failed copies after which the others wait for the next attempt.
const FAILURES_MAX: usize = 3;

/// Sends a holder the erasures that it lacks.
pub type SendErasures = fn(Caller<'_>, &Settings) -> Result<(), CopyError>;

/// Does the work of the holders of an agent. Dropping this stops the threads.
#[derive(Debug)]
pub struct Background {
    progress: Progress,
    thread: Option<JoinHandle<()>>,
}

#[derive(Clone)]
struct Shared {
    home: PathBuf,
    session: [u8; 16],
    environment: Environment,
    progress: Progress,
    log_size: watch::Receiver<u64>,
    send_erasures: SendErasures,
}

/// Thread of one holder.
struct Worker {
    thread: JoinHandle<()>,
    progress: Progress,
    /// Time of the settings that the thread uses.
    changed: Option<SystemTime>,
}

impl Worker {
    /// Asks the thread to end. Returns true if it has.
    fn end(&self) -> bool {
        self.progress.stop.store(true, Ordering::Relaxed);
        self.thread.thread().unpark();
        self.thread.is_finished()
    }

    fn is_ending(&self) -> bool {
        self.progress.stop.load(Ordering::Relaxed) || self.thread.is_finished()
    }
}

impl Background {
    pub fn start(
        home: &Home,
        session: [u8; 16],
        environment: Environment,
        log_size: watch::Receiver<u64>,
        send_erasures: SendErasures,
    ) -> io::Result<Self> {
        let progress = Progress::default();
        let shared = Shared {
            home: home.path().to_owned(),
            session,
            environment,
            progress: progress.clone(),
            log_size,
            send_erasures,
        };
        let thread = thread::Builder::new()
            .name("copies".to_owned())
            .spawn(move || shared.watch_holders())?;
        Ok(Self {
            progress,
            thread: Some(thread),
        })
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.progress.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            if thread.join().is_err() {
                tracing::error!("a thread that makes copies panicked");
            }
        }
    }
}

impl Shared {
    /// Keeps a thread running for each holder. Ends it when a command waits for the holder or changes its settings, because
    /// a copy under a rate limit can take days.
    fn watch_holders(&self) {
        let mut workers: BTreeMap<Name, Worker> = BTreeMap::new();
        while !self.is_stopped() {
            let names = Settings::names(&self.home).unwrap_or_default();
            workers.retain(|name, worker| names.contains(name) || !worker.end());
            for name in names {
                let changed = Settings::changed(&self.home, &name);
                let is_awaited = LockFile::is_awaited(&settings::directory(&self.home, &name));
                if let Some(worker) = workers.get(&name)
                    && (is_awaited || worker.changed != changed || worker.is_ending())
                    && worker.end()
                {
                    workers.remove(&name);
                }
                if !is_awaited && !workers.contains_key(&name) {
                    workers.insert(name.clone(), self.start_worker(name, changed));
                }
            }
            thread::park_timeout(POLL_INTERVAL);
        }
        workers.retain(|_, worker| !worker.end());
        for worker in workers.into_values() {
            // The panic hook has reported a panic.
            let _ = worker.thread.join();
        }
    }

    fn start_worker(&self, name: Name, changed: Option<SystemTime>) -> Worker {
        let progress = Progress::default();
        let shared = Self {
            progress: progress.clone(),
            ..self.clone()
        };
        Worker {
            thread: thread::spawn(move || shared.serve(&name)),
            progress,
            changed,
        }
    }

    /// Does the work of one holder until it is removed.
    fn serve(&self, name: &Name) {
        let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        while !self.is_stopped() {
            let before = self.changes(name);
            let mut tried = Vec::new();
            match self.work(name, &mut tried) {
                Err(CopyError::Unknown(_)) => return,
                Ok(()) => {
                    backoff.reset();
                    self.wait(name, before, IDLE_INTERVAL, || true);
                }
                Err(_) if self.is_stopped() => return,
                Err(error) => {
                    tracing::warn!(holder = %name, error = describe(&error), "cannot update the copies of a holder");
                    // A failure changes the log too, so only a new snapshot ends the pause.
                    let is_new = || {
                        let due = Settings::find(&self.home, name)
                            .and_then(|settings| Due::find(&self.home, &settings));
                        due.is_ok_and(|due| due.copies.iter().any(|root| !tried.contains(root)))
                    };
                    let delay = backoff.next_delay().min(match error {
                        CopyError::Peer(PeerError::Unreachable(_)) => OFFLINE_DELAY_MAX,
                        _ => RETRY_DELAY_MAX,
                    });
                    self.wait(name, self.changes(name), delay, is_new);
                }
            }
        }
    }

    /// Does everything that is due, and returns the first error. Sets `tried` to the snapshots that were wanted.
    fn work(&self, name: &Name, tried: &mut Vec<Cid>) -> Result<(), CopyError> {
        let settings = Settings::find(&self.home, name)?;
        if !settings.has_credentials(&self.environment) {
            return Ok(());
        }
        let home = Home::open(&self.home).map_err(tlog::LogError::Key)?;
        let caller = Caller {
            home: &home,
            session: self.session,
            actor: None,
            environment: &self.environment,
            progress: &self.progress,
        };
        let sent = (self.send_erasures)(caller, &settings);
        if Due::find(&self.home, &settings)?.is_empty() {
            return sent;
        }

        let mut copier = Copier::open(caller, &settings, || ())?;
        *tried = copier.due()?.copies;
        Records::update(&self.home, name, |records| {
            for root in tried
                .iter()
                .filter(|root| records.get(root).is_none())
                .collect::<Vec<_>>()
            {
                records.want(root);
            }
        })?;
        let mut errors = Vec::new();
        for root in tried.iter() {
            errors.extend(copier.copy(root).err());
            // A new export must not wait for a long list of old ones.
            let has_newer = copier
                .due()?
                .copies
                .first()
                .is_some_and(|newest| !tried.contains(newest));
            if errors.len() == FAILURES_MAX || has_newer {
                break;
            }
        }
        if copier.due()?.needs_check {
            errors.extend(copier.check(Depth::Sample).err());
        }
        errors.extend(
            copier
                .due()?
                .releases
                .iter()
                .find_map(|root| copier.release(root).err()),
        );
        for warning in copier.take_warnings() {
            tracing::warn!(holder = %name, "{warning}");
        }
        errors.into_iter().next().map_or(sent, Err)
    }

    /// Waits for a time, or until something changes and `matters` returns true.
    fn wait(
        &self,
        name: &Name,
        mut seen: (u64, Option<SystemTime>),
        time: Duration,
        matters: impl Fn() -> bool,
    ) {
        let deadline = Instant::now() + time;
        while Instant::now() < deadline && !self.is_stopped() {
            thread::park_timeout(POLL_INTERVAL);
            let now = self.changes(name);
            if std::mem::replace(&mut seen, now) != now && matters() {
                return;
            }
        }
    }

    /// Returns a value that changes with each log entry, and with the settings and records of a holder.
    fn changes(&self, name: &Name) -> (u64, Option<SystemTime>) {
        let metadata = std::fs::metadata(settings::directory(&self.home, name));
        (
            *self.log_size.borrow(),
            metadata.and_then(|metadata| metadata.modified()).ok(),
        )
    }

    fn is_stopped(&self) -> bool {
        self.progress.stop.load(Ordering::Relaxed)
    }
}
