//! Inserts rows and builds indexes over several connections, as far as the server has them to spare.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};

use crossbeam_channel::{Receiver, Sender, bounded};
use snapshot::target::TargetError;

use super::{batch::Batch, session};
use crate::mysql::{
    address::Endpoint,
    client::{Client, Stop},
    failure::refused,
};

/// Default number of connections. They also overlap the waits for the disk, so this is not the number of processors.
const CONNECTIONS: usize = 4;

/// Table that is being loaded.
pub(super) struct Load {
    pub(super) table: String,
    /// Statement that adds the indexes. The last holder of the load runs it.
    pub(super) indexes: Option<String>,
}

type Job = (Arc<Load>, Option<Batch>);

pub(super) struct Loaders {
    jobs: Sender<Job>,
    /// Threads with the numbers of their sessions.
    threads: Vec<(u64, JoinHandle<()>)>,
    /// First error of any thread.
    error: Receiver<TargetError>,
    has_failed: Arc<AtomicBool>,
}

impl Load {
    /// Inserts rows, and adds the indexes if nobody else holds the load.
    pub(super) fn run(
        self: Arc<Self>,
        client: &mut Client,
        batch: Option<Batch>,
    ) -> Result<(), TargetError> {
        batch.map_or(Ok(()), |batch| batch.run(client, &self.table))?;
        if let Some(Self {
            table,
            indexes: Some(sql),
        }) = Arc::into_inner(self)
        {
            let hint = "correct the rows in the source; with replace-collation, choose one that keeps the values apart";
            let built = client
                .execute(sql)
                .map_err(|failure| failure.without_value().or_hint(hint));
            built.map_err(refused(format!(
                "cannot build the indexes of table {table}"
            )))?;
        }
        Ok(())
    }
}

impl Loaders {
    pub(super) fn start(endpoint: &Endpoint, count: Option<u8>) -> Self {
        let count = match count.map_or(CONNECTIONS, usize::from) {
            // The connection of the import is enough for one job.
            1 => 0,
            count => count,
        };
        let ((jobs, queue), (report, error)) = (bounded::<Job>(1), bounded(1));
        let has_failed = Arc::<AtomicBool>::default();
        let clients = (0..count).map_while(|_| session::connect(endpoint).ok());
        let start = |mut client: Client| {
            let (id, queue, report, has_failed) =
                (client.id, queue.clone(), report.clone(), has_failed.clone());
            client.set_stop(Stop(vec![has_failed.clone()]));
            let work = move || {
                if let Err(error) = queue
                    .iter()
                    .try_for_each(|(load, batch)| load.run(&mut client, batch))
                {
                    // Only the first error counts. It causes the others.
                    let _ = report.try_send(error);
                    has_failed.store(true, Ordering::Relaxed);
                }
            };
            (id, thread::spawn(work))
        };
        Self {
            threads: clients.map(start).collect(),
            jobs,
            error,
            has_failed,
        }
    }

    /// Returns the number of jobs that can run at once.
    pub(super) fn count(&self) -> usize {
        self.threads.len().max(1)
    }

    /// Passes work to a free connection, or does it on `client` if there are none. Can return the error of earlier work.
    pub(super) fn run(
        &self,
        client: &mut Client,
        load: Arc<Load>,
        batch: Option<Batch>,
    ) -> Result<(), TargetError> {
        if self.threads.is_empty() || batch.as_ref().is_some_and(Batch::is_long) {
            return load.run(client, batch);
        }
        // The queue only closes after an error or a panic, which `finish` passes on.
        let _ = self.jobs.send((load, batch));
        self.error.try_recv().map_or(Ok(()), Err)
    }

    /// Waits for all work.
    pub(super) fn finish(self, client: &mut Client) -> Result<(), TargetError> {
        drop(self.jobs);
        for (id, thread) in self.threads {
            thread.join().expect("loaders do not panic");
            if self.has_failed.load(Ordering::Relaxed) {
                // An index that is being built would keep its table for long. The session may have ended.
                let _ = client.execute(format!("KILL {id}"));
            }
        }
        self.error.try_recv().map_or(Ok(()), Err)
    }

    pub(super) fn cancel(self, client: &mut Client) {
        self.has_failed.store(true, Ordering::Relaxed);
        drop(self.finish(client));
    }
}
