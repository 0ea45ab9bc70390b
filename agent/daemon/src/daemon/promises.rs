//! Thread of the agent that watches the promises in followed logs of rounds.

use std::time::Duration;

use delivery::{DeliveryError, rounds::audit::watch::Watcher};
use holders::copies::{Caller, CopyError};

/// Interval for looking whether gossip has brought a round.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the work of the thread. It logs a lasting error only once.
pub(super) fn watch() -> impl FnMut(Caller<'_>) -> Result<(), CopyError> {
    let mut watcher = Watcher::default();
    let mut logged = String::new();
    move |caller| {
        if let Err(error) = watcher.look(caller.home, &caller.progress.stop)
            && !matches!(error, DeliveryError::Interrupted)
            && error.to_string() != logged
        {
            logged = error.to_string();
            tracing::warn!(%error, "cannot watch promises");
        }
        Ok(())
    }
}
