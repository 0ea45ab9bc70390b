//! Threads of the agent that get the deliveries of the home's subscriptions, and update their live copies.

use std::{
    collections::{HashMap, hash_map::Entry},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use delivery::subscription;
use operations::{
    Error, Session, Warning,
    sync::{self, Event},
};

/// Interval for looking for new subscriptions.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Threads of the subscriptions, by the origins of their logs. Dropping this interrupts them, and waits for their end.
#[derive(Default)]
pub(super) struct Subscriptions {
    threads: HashMap<(String, Task), Running>,
    /// The last error, which is logged only once.
    error: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Task {
    Receive,
    UpdateCopies,
}

struct Running {
    stop: [Arc<AtomicBool>; 2],
    thread: JoinHandle<()>,
}

impl Subscriptions {
    /// Starts the threads that a subscription lacks.
    pub(super) fn supervise(&mut self, home: &Path) {
        self.threads
            .retain(|_, running| !running.thread.is_finished());
        let error = self
            .start_missing(home)
            .err()
            .map(|error| error.to_string());
        if let Some(error) = error.as_ref().filter(|_| error != self.error) {
            tracing::warn!(error, "cannot get deliveries");
        }
        self.error = error;
    }

    fn start_missing(&mut self, home: &Path) -> Result<(), Error> {
        for subscription in subscription::list(home)? {
            for task in [Task::Receive, Task::UpdateCopies] {
                let origin = subscription.origin().to_owned();
                if let Entry::Vacant(missing) = self.threads.entry((origin.clone(), task)) {
                    missing.insert(start(home, origin, task)?);
                }
            }
        }
        Ok(())
    }
}

impl Drop for Subscriptions {
    fn drop(&mut self) {
        let flags = self.threads.values().flat_map(|running| &running.stop);
        flags.for_each(|flag| flag.store(true, Ordering::Relaxed));
        for (_, running) in self.threads.drain() {
            if running.thread.join().is_err() {
                tracing::error!("a thread of the agent panicked");
            }
        }
    }
}

fn start(home: &Path, origin: String, task: Task) -> Result<Running, Error> {
    let session = Session::open(home, |warning: &Warning| tracing::warn!("{}", warning.text))?;
    let stop = [session.interrupted().clone(), session.progress.stop.clone()];
    let name = match task {
        Task::Receive => "get deliveries",
        Task::UpdateCopies => "update live copies",
    };
    let run = move || {
        let on_event = &mut |event: Event<'_>| {
            match event {
                Event::Received(delivery) => {
                    tracing::info!(tenant = delivery.tenant, cid = %delivery.cid, "received a delivery");
                }
                Event::LiveCopy(report) => tracing::info!("{report}"),
                _ => {}
            }
            Ok(())
        };
        let ended = match task {
            Task::Receive => sync::keep_up(&session, &origin, on_event),
            Task::UpdateCopies => sync::keep_copies_current(&session, &origin, on_event),
        };
        if let (Err(error), Ok(())) = (ended, session.stop_if_interrupted()) {
            tracing::warn!(%error, "cannot {name}");
        }
    };
    let thread = thread::Builder::new().name(name.to_owned()).spawn(run)?;
    Ok(Running { stop, thread })
}
