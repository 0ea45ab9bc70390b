//! Plain requests to a bucket that is not a holder.

use std::{ops::Range, panic::resume_unwind, thread, time::Duration};

use bytes::Bytes;
use snapshot::progress::Progress;
use tokio::runtime::Handle;

use super::{BucketClient, READ_SIZE_MAX, Stamp, StorageError};
use crate::{
    copies::{Bucket, Environment, Options},
    meter::Meter,
};

/// Time without progress after which a request fails.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Client for one request at a time, because the progress of another would hide a stall. Each call blocks its thread.
///
/// A refusal is always an error, and never counts as a missing object.
#[derive(Debug)]
pub struct BucketConnection(BucketClient);

impl BucketConnection {
    /// Sends no request yet.
    pub fn new(bucket: &Bucket, environment: &Environment) -> Result<Self, StorageError> {
        let meter = Meter::new(None, &Progress::default())?;
        meter.last_progress.set_timeout(TIMEOUT);
        BucketClient::new(bucket, &Options::default(), environment, meter).map(Self)
    }

    pub fn put(&mut self, name: &str, bytes: Bytes) -> Result<(), StorageError> {
        outside_runtime(|| self.0.put(name, bytes, None)).map(drop)
    }

    /// Reads the first 64 MiB of an object. Returns `None` if it is missing.
    pub fn get(&mut self, name: &str) -> Result<Option<Bytes>, StorageError> {
        // Servers disagree about ranges of empty objects.
        if outside_runtime(|| self.0.head(name))?.is_some_and(|found| found.size == 0) {
            return Ok(Some(Bytes::new()));
        }
        self.read(name, 0..READ_SIZE_MAX)
    }

    /// Reads as much of a range as exists. Returns `None` if none of it does.
    pub fn read(&mut self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, StorageError> {
        outside_runtime(|| self.0.get(name, &Stamp::default(), range))
    }

    /// Returns the whole names of the objects below a folder.
    pub fn list(&mut self, folder: &str) -> Result<Vec<String>, StorageError> {
        let files = outside_runtime(|| self.0.list(folder))?;
        Ok(files.into_iter().map(|(name, _)| name).collect())
    }

    /// Succeeds if the object is missing. A bucket with versions keeps the old one.
    pub fn delete(&mut self, name: &str) -> Result<(), StorageError> {
        outside_runtime(|| self.0.delete(name, &Stamp::default())).map(drop)
    }
}

/// The client has its own runtime, which a thread of another runtime cannot wait for.
fn outside_runtime<T: Send>(request: impl FnOnce() -> T + Send) -> T {
    if Handle::try_current().is_err() {
        return request();
    }
    thread::scope(|scope| scope.spawn(request).join()).unwrap_or_else(|panic| resume_unwind(panic))
}
