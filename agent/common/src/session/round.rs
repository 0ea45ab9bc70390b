//! Sessions for the rounds of a continuous run, and for the workers of a round.

use std::{sync::atomic::Ordering, time::Duration};

use uuid::Uuid;

use super::{Session, SessionOptions};
use crate::{Error, Observer, Silent};

/// Facts about a session that its snapshots and log entries depend on.
#[derive(serde::Serialize, serde::Deserialize)]
pub struct Authorship {
    id: [u8; 16],
    actor: Option<String>,
    wait_time: Option<Duration>,
    is_job: bool,
}

impl Session {
    pub fn authorship(&self) -> Authorship {
        Authorship {
            id: self.id.into_bytes(),
            actor: self.actor.clone(),
            wait_time: self.wait_time,
            is_job: self.is_job,
        }
    }

    /// Returns a session that stops with this one, and writes as the leader of a round does.
    pub fn on_behalf_of(&self, leader: Authorship) -> Self {
        let options = SessionOptions {
            home: self.home.clone(),
            id: Some(Uuid::from_bytes(leader.id)),
            actor: leader.actor,
            wait_time: leader.wait_time,
            ..SessionOptions::default()
        };
        let mut session = Self::new(options, Silent);
        session.is_job = leader.is_job;
        session.interrupted = self.interrupted.clone();
        session.progress = self.progress.uncounted();
        session
    }

    /// Returns a session that stops with this one. It has a new id, because erasures take the time of an export from that id.
    pub fn for_round(&self, observer: impl Observer + 'static) -> Result<Self, Error> {
        // A failed step can have set this flag. A signal sets it after the other flag, so none is lost.
        self.progress.stop.swap(false, Ordering::SeqCst);
        self.stop_if_interrupted()?;
        let options = SessionOptions {
            home: self.home.clone(),
            actor: self.actor.clone(),
            wait_time: self.wait_time,
            ..SessionOptions::default()
        };
        let mut session = Self::new(options, observer);
        session.interrupted = self.interrupted.clone();
        session.progress = self.progress.uncounted();
        Ok(session)
    }
}
