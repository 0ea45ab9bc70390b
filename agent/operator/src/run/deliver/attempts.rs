//! Remembers the attempts of a run that have not ended, in `plans/NAME.round`.
//!
//! The log of each tenant says whether one of these attempts has delivered to it. So the file is written once for each attempt,
//! and a kill at any moment cannot make it disagree with the logs.

use std::{fs, io, path::PathBuf};

use common::Error;
use serde::{Deserialize, Serialize};
use snapshot::{clock, disk::durable_file};
use uuid::Uuid;

/// Maximum number of earlier attempts. The tenants of older ones get a new delivery.
const ATTEMPTS_MAX: usize = 1000;

/// Earlier attempts whose deliveries are recent enough to count for this run.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Attempts {
    #[serde(skip)]
    path: PathBuf,
    earlier: Vec<Attempt>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Attempt {
    session: String,
    /// Seconds since 1970.
    began_s: i64,
}

impl Attempts {
    /// Reads the attempts of the last half of an interval. Without a readable file, all tenants get a new delivery.
    pub(super) fn read(path: PathBuf, interval_s: u64) -> Self {
        let json = fs::read(&path).unwrap_or_default();
        let mut earlier: Vec<Attempt> = serde_json::from_slice(&json).unwrap_or_default();
        let now = clock::now().as_second();
        earlier.retain(|attempt| {
            let age = u64::try_from(now.saturating_sub(attempt.began_s));
            age.is_ok_and(|age| age < interval_s / 2)
        });
        earlier.drain(..earlier.len().saturating_sub(ATTEMPTS_MAX));
        Self { path, earlier }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.earlier.is_empty()
    }

    pub(super) fn contains(&self, session: Uuid) -> bool {
        let session = session.to_string();
        self.earlier
            .iter()
            .any(|attempt| attempt.session == session)
    }

    /// Adds the running attempt to the file. Durable on return.
    pub(super) fn begin(&self, session: Uuid) -> Result<(), Error> {
        let attempt = Attempt {
            session: session.to_string(),
            began_s: clock::now().as_second(),
        };
        let all = [&self.earlier[..], &[attempt]].concat();
        let json = serde_json::to_vec(&all).expect("plain structures serialize");
        durable_file::replace(&self.path, &json).map_err(|cause| self.cannot("write", &cause))
    }

    /// Deletes the file, so that the next run delivers to all tenants.
    pub(super) fn end(&self) -> Result<(), Error> {
        match fs::remove_file(&self.path) {
            Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
                Err(self.cannot("delete", &cause))
            }
            _ => Ok(()),
        }
    }

    fn cannot(&self, verb: &str, cause: &io::Error) -> Error {
        Error::failed(format!("cannot {verb} {}", self.path.display())).with_cause(cause)
    }
}
