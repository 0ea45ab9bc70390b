//! Fetches the missing blocks of a snapshot from Kubo, as CARs.

use std::{
    io::{self, BufReader, Read},
    thread,
};

use bytes::{Buf, Bytes};
use cid::Cid;
use snapshot::progress::Progress;
use store::Store;
use tokio::sync::mpsc::{self, Receiver};

use super::{Kubo, KuboError};
use crate::pull::{CarPull, PullError, PullReport};

/// Maximum number of received parts in the queue. Each has up to about 100 KiB.
const PARTS_MAX: usize = 16;
/// Size of the read buffer in bytes.
const BUFFER_SIZE: usize = 64 << 10;

impl Kubo {
    /// Fetches, verifies and stores the missing blocks of a snapshot. Lists the snapshot when it is complete.
    /// Kubo only returns blocks in its own store, and does not ask its peers.
    ///
    /// # Errors
    /// Kubo does not have the whole snapshot, fails, or returns invalid data. Committed blocks are kept, and
    /// not fetched again.
    pub fn fetch(
        &self,
        store: &Store,
        root: &Cid,
        created: &str,
        progress: &Progress,
    ) -> Result<PullReport, KuboError> {
        let not_there = |cause| match cause {
            KuboError::Reported { .. } | KuboError::Pull(PullError::Missing { .. }) => {
                KuboError::Incomplete {
                    root: *root,
                    cause: Box::new(cause),
                }
            }
            other => other,
        };
        let mut pull = CarPull::new(store, *root, progress)?;
        while let Some(dag) = pull.next() {
            self.receive(&dag, &mut pull).map_err(not_there)?;
        }
        pull.finish(created)
            .map_err(|error| not_there(KuboError::from(error)))
    }

    /// Receives one DAG. A separate thread reads from the network, and this one writes to disk.
    fn receive(&self, dag: &Cid, pull: &mut CarPull<'_>) -> Result<(), KuboError> {
        let (sender, parts) = mpsc::channel(PARTS_MAX);
        thread::scope(|scope| {
            let receiving = thread::Builder::new()
                .name("fetch".into())
                .spawn_scoped(scope, move || {
                    self.runtime.block_on(async {
                        let mut reply = self.rpc.dag_export(&dag.to_string()).await?;
                        while let Some(part) = reply.bytes().await? {
                            if sender.send(part).await.is_err() {
                                break;
                            }
                        }
                        Ok(())
                    })
                })
                .map_err(KuboError::Thread)?;
            let part = Bytes::new();
            let input = BufReader::with_capacity(BUFFER_SIZE, Incoming { parts, part });
            let taken = pull.take(dag, input);
            let received = receiving.join().expect("the thread does not panic");
            // Prefer the network error: the CAR error only says that the data ended early.
            received.and(taken.map_err(KuboError::from))
        })
    }
}

/// Reader for the body of a response.
struct Incoming {
    parts: Receiver<Bytes>,
    part: Bytes,
}

impl Read for Incoming {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while self.part.is_empty() {
            match self.parts.blocking_recv() {
                Some(part) => self.part = part,
                None => return Ok(0),
            }
        }
        let len = bytes.len().min(self.part.len());
        self.part.copy_to_slice(&mut bytes[..len]);
        Ok(len)
    }
}
