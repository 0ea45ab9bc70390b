//! Handles the case that others have a longer version of the own log. The missing entries are fetched, and
//! nothing is signed before they have arrived. If that is impossible, the agent stops.

use std::time::Instant;

use protocol::log::{checkpoint::SignedCheckpoint, replica::Input};
use snapshot::home::Home;

use super::{Follower, OwnLogState};
use crate::{LogError, own::evidence, state::signing_key};

impl Follower {
    /// Handles a longer version of the own log. `can_recover` is true if the missing entries can be fetched.
    pub(super) fn on_newer_log(&mut self, seen: &SignedCheckpoint, can_recover: bool) {
        self.newer_size = seen.checkpoint().size();
        if let Err(error) = evidence::record_newer(&self.home, seen) {
            return self.stop_agent(error);
        }
        if !can_recover {
            return self.stop_behind();
        }
        self.wait_for_missing();
    }

    /// Starts waiting for the missing entries. Nothing is signed until they have arrived.
    fn wait_for_missing(&mut self) {
        if self.missing.is_none() {
            tracing::warn!(
                seen = self.newer_size,
                size = self.own_size(),
                "another copy of this home was used, or this home is a restored backup. Use only one copy, and move it with \
                 `souverain home move`. Fetching the missing log entries, and signing nothing until then"
            );
        }
        self.missing = Some(Instant::now());
        let _ = self.state.try_send(OwnLogState::Behind);
    }

    /// Handles a witness that refuses the own log without a proof.
    pub(super) fn on_witness_claim(&mut self, error: LogError) {
        match error {
            // The missing entries may explain the refusal. The witness is asked again when they have arrived.
            LogError::ClaimedNewer { .. } if self.missing.is_some() => {}
            LogError::ClaimedNewer { seen, .. }
                if !self.followed.is_empty() && !self.replica.has_grown() =>
            {
                self.newer_size = seen;
                self.wait_for_missing();
                self.handle(Input::SizeElsewhere { size: seen });
            }
            error => self.stop_agent(error),
        }
    }

    /// Handles the arrival of all missing entries.
    pub(super) fn on_recovered(&mut self) {
        self.missing = None;
        match self.check_recovered() {
            Ok(size) => {
                tracing::info!(size, "the log is up to date again");
                let _ = self.state.try_send(OwnLogState::Recovered);
            }
            Err(error) => self.stop_agent(error),
        }
    }

    /// Checks that the own log can continue, and deletes the `behind` marker. Returns the size of the log.
    fn check_recovered(&mut self) -> Result<u64, LogError> {
        let home = Home::open(&self.home).map_err(LogError::Key)?;
        let kept = self.files.load(&self.own)?.ok_or(LogError::Empty)?;
        let size = kept.edge.size();
        evidence::check_may_sign(&self.home, size)?;
        evidence::clear_newer(&self.home)?;
        signing_key(&home, &kept.keys)?;
        Ok(size)
    }

    fn own_size(&self) -> u64 {
        let own = self.replica.checkpoint(&self.own);
        own.map_or(0, |own| own.checkpoint().size())
    }

    /// Stops the agent because others have more of the own log.
    pub(super) fn stop_behind(&mut self) {
        self.missing = None;
        let (seen, size) = (self.newer_size, self.own_size());
        let error = evidence::check_may_sign(&self.home, size);
        self.stop_agent(error.err().unwrap_or(LogError::Behind { seen, size }));
    }

    /// Stops the agent.
    pub(super) fn stop_agent(&mut self, error: LogError) {
        // If this message is lost, the stored marker prevents signing.
        let _ = self.state.try_send(OwnLogState::Stopped);
        if let Some(ended) = self.ended.take() {
            let _ = ended.send(error);
        }
    }
}
