//! Sessions for the rounds of a continuous run.

use std::sync::atomic::Ordering;

use super::{Session, SessionOptions};
use crate::{Error, Observer};

impl Session {
    /// Returns a session that stops with this one. It has a new id, because erasures take the time of an export from that id.
    pub(crate) fn for_round(&self, observer: impl Observer + 'static) -> Result<Self, Error> {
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
