//! Threads of the agent that get the deliveries of the home's subscriptions.

use std::{
    collections::HashMap,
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
    threads: HashMap<String, Running>,
    /// The last error, which is logged only once.
    error: Option<String>,
}

struct Running {
    stop: [Arc<AtomicBool>; 2],
    thread: JoinHandle<()>,
}

impl Subscriptions {
    /// Starts a thread for each subscription that has none.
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
            let origin = subscription.origin().to_owned();
            if !self.threads.contains_key(&origin) {
                self.threads.insert(origin.clone(), start(home, origin)?);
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

fn start(home: &Path, origin: String) -> Result<Running, Error> {
    let session = Session::open(home, |warning: &Warning| tracing::warn!("{}", warning.text))?;
    let stop = [session.interrupted().clone(), session.progress.stop.clone()];
    let run = move || {
        let ended = sync::keep_up(&session, &origin, &mut |event| {
            if let Event::Received(delivery) = event {
                tracing::info!(tenant = delivery.tenant, cid = %delivery.cid, "received a delivery");
            }
            Ok(())
        });
        if let (Err(error), Ok(())) = (ended, session.stop_if_interrupted()) {
            tracing::warn!(%error, "cannot get deliveries");
        }
    };
    let thread = thread::Builder::new()
        .name("get deliveries".to_owned())
        .spawn(run)?;
    Ok(Running { stop, thread })
}
