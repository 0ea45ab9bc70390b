//! The bucket of a shared state. Requests outlast a restart of its server.

use std::{
    env,
    error::Error,
    io, iter,
    ops::Range,
    sync::{Mutex, MutexGuard},
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use holders::copies::{self, Address, BucketConnection, Environment, RequestFault, StorageError};
use store::backing;

/// Time after which no further attempt to read begins. Subscribers wait for 30 seconds.
const READ_PATIENCE: Duration = Duration::from_secs(20);
const WRITE_PATIENCE: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
const IDLE_CONNECTIONS_MAX: usize = 32;
const GRACE_VARIABLE: &str = "SOUVERAIN_BLOCKS_GRACE_HOURS";
const GRACE_HOURS_DEFAULT: u16 = 7 * 24;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketSettings {
    /// `s3://BUCKET/PREFIX`. The endpoint and the credentials come from the environment.
    pub url: String,
}

#[derive(Debug)]
pub(crate) struct Bucket {
    pub(crate) url: String,
    address: copies::Bucket,
    environment: Environment,
    idle: Mutex<Vec<BucketConnection>>,
    /// Time for which unused objects stay, for readers and for backups of the database.
    pub(crate) grace_hours: u16,
}

impl Bucket {
    /// Checks the URL and the variables, without a request.
    pub(crate) fn open(settings: &BucketSettings) -> io::Result<Self> {
        let Ok(Address::Bucket(address)) = settings.url.parse() else {
            return Err(invalid(
                "the URL of the blocks must have the form s3://BUCKET/PREFIX, without credentials"
                    .to_owned(),
            ));
        };
        let environment = Environment::new(env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?.into()))
        }));
        let connection = BucketConnection::new(&address, &environment).map_err(to_io_error)?;
        Ok(Self {
            url: settings.url.clone(),
            address,
            environment,
            idle: Mutex::new(vec![connection]),
            grace_hours: grace_hours()?,
        })
    }

    pub(crate) fn put(&self, name: &str, content: Vec<u8>) -> io::Result<()> {
        let content = Bytes::from(content);
        self.request(WRITE_PATIENCE, |bucket| bucket.put(name, content.clone()))
    }

    pub(crate) fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(self
            .request(READ_PATIENCE, |bucket| bucket.get(name))?
            .map(Vec::from))
    }

    /// Reads as much of a range as exists. Returns `None` if none of it does.
    pub(crate) fn read(&self, name: &str, range: &Range<u64>) -> io::Result<Option<Vec<u8>>> {
        Ok(self
            .request(READ_PATIENCE, |bucket| bucket.read(name, range.clone()))?
            .map(Vec::from))
    }

    /// Returns the whole names of the objects below a folder.
    pub(crate) fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        self.request(READ_PATIENCE, |bucket| bucket.list(folder))
    }

    /// Succeeds if the object is missing.
    pub(crate) fn delete(&self, name: &str) -> io::Result<()> {
        self.request(READ_PATIENCE, |bucket| bucket.delete(name))
    }

    fn request<T>(
        &self,
        patience: Duration,
        send: impl Fn(&mut BucketConnection) -> Result<T, StorageError>,
    ) -> io::Result<T> {
        let began = Instant::now();
        let idle = self.idle().pop();
        let mut connection = idle
            .map_or_else(
                || BucketConnection::new(&self.address, &self.environment),
                Ok,
            )
            .map_err(to_io_error)?;
        let answer = loop {
            match send(&mut connection) {
                Err(error) if is_outage(&error) && began.elapsed() < patience => {
                    thread::sleep(RETRY_PAUSE)
                }
                answer => break answer.map_err(to_io_error)?,
            }
        };
        let mut idle = self.idle();
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(connection);
        }
        Ok(answer)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<BucketConnection>> {
        self.idle.lock().expect("no panic while it is held")
    }
}

fn grace_hours() -> io::Result<u16> {
    let Some(text) = env::var_os(GRACE_VARIABLE).filter(|text| !text.is_empty()) else {
        return Ok(GRACE_HOURS_DEFAULT);
    };
    let hours = text.to_str().and_then(|text| text.parse().ok());
    hours.ok_or_else(|| {
        invalid(format!(
            "{GRACE_VARIABLE} must be a whole number from 0 to {}",
            u16::MAX
        ))
    })
}

fn is_outage(error: &StorageError) -> bool {
    let StorageError::Request { cause, .. } = error else {
        return false;
    };
    matches!(
        RequestFault::of(&**cause),
        Some(RequestFault::Unanswered | RequestFault::Outage)
    )
}

/// Puts the causes into the message, because a child process gets only that.
fn to_io_error(error: StorageError) -> io::Error {
    let causes = iter::successors(Some(&error as &dyn Error), |&error| error.source());
    let message = Vec::from_iter(causes.map(ToString::to_string)).join(": ");
    if is_outage(&error) {
        backing::unavailable(message)
    } else {
        io::Error::other(message)
    }
}

fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, message)
}
