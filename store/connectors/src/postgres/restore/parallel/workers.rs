//! Connections that share the work of an import.

use std::{
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use crate::postgres::{
    client::{Client, Stop},
    failure::Failure,
    session::{self, Purpose},
};

pub(super) struct Workers {
    clients: Vec<Client>,
    /// Settings of the snapshot, which each transaction begins with.
    pub(super) settings: String,
    /// Cancels the statements of all workers.
    has_failed: Arc<AtomicBool>,
}

pub(super) struct Worker<'a> {
    client: &'a mut Client,
    settings: &'a str,
}

impl Workers {
    pub(super) fn new(mut clients: Vec<Client>) -> Result<Self, Failure> {
        let has_failed = Arc::<AtomicBool>::default();
        for client in &mut clients {
            client.set_stop(Stop(vec![has_failed.clone()]));
            // The last commit of the leader makes all earlier ones durable.
            client.execute("SET synchronous_commit = off")?;
            if client.major_version() >= 14 {
                client.execute("SET idle_session_timeout = 0")?;
                // After a kill, this ends the building of an index. A server on Windows refuses it.
                let _ = client.execute("SET client_connection_check_interval = '1s'");
            }
        }
        Ok(Self {
            clients,
            settings: String::new(),
            has_failed,
        })
    }

    pub(super) fn count(&self) -> usize {
        self.clients.len()
    }

    /// Returns the flag that is set when a worker fails.
    pub(super) fn stop(&self) -> Stop {
        Stop(vec![self.has_failed.clone()])
    }

    pub(super) fn first(&mut self) -> Worker<'_> {
        let (client, settings) = (&mut self.clients[0], &self.settings);
        Worker { client, settings }
    }

    /// Runs a clone of `work` for each worker, and meanwhile `feed`. The first error of a worker ends the others.
    pub(super) fn run(
        &mut self,
        work: impl FnOnce(Worker<'_>) -> Result<(), Failure> + Clone + Send,
        feed: impl FnOnce(),
    ) -> Result<(), Failure> {
        let first_failure = OnceLock::new();
        let (settings, has_failed) = (&self.settings, &self.has_failed);
        thread::scope(|scope| {
            let clones = std::iter::repeat_n(work, self.clients.len());
            for (client, work) in self.clients.iter_mut().zip(clones) {
                let first_failure = &first_failure;
                scope.spawn(move || {
                    if let Err(failure) = work(Worker { client, settings }) {
                        first_failure.get_or_init(|| failure);
                        has_failed.store(true, Ordering::Relaxed);
                    }
                });
            }
            feed();
        });
        first_failure.into_inner().map_or(Ok(()), Err)
    }

    /// Gives each job to the first free worker, and waits for all.
    pub(super) fn share<J>(
        &mut self,
        jobs: impl Iterator<Item = J> + Send,
        work: impl Fn(&mut Worker<'_>, J) -> Result<(), Failure> + Sync,
    ) -> Result<(), Failure> {
        let jobs = Mutex::new(jobs);
        let next = || jobs.lock().expect("no worker panicked").next();
        self.run(
            |mut worker| std::iter::from_fn(next).try_for_each(|job| work(&mut worker, job)),
            || (),
        )
    }
}

impl Worker<'_> {
    pub(super) fn transaction<T, E: From<Failure>>(
        &mut self,
        work: impl FnOnce(&mut Client) -> Result<T, E>,
    ) -> Result<T, E> {
        session::begin(self.client, Purpose::Import)?;
        self.client.execute(self.settings)?;
        let done = work(self.client)?;
        self.client.execute("COMMIT")?;
        Ok(done)
    }

    pub(super) fn execute(&mut self, sql: &str) -> Result<(), Failure> {
        self.transaction(|client| client.execute(sql))
    }

    /// Returns false if the server refuses the statement.
    pub(super) fn attempt(&mut self, sql: &str) -> Result<bool, Failure> {
        match self.execute(sql) {
            Err(_) if self.client.is_usable() => self.client.execute("ROLLBACK").map(|()| false),
            done => done.map(|()| true),
        }
    }
}
