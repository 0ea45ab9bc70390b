//! Says whether the operators whose rounds this node follows keep their promises.

use std::path::Path;

use common::{Error, text::Printable};
use delivery::rounds::audit::watch;

use super::{Event, OnEvent};

/// Reports each watched log, and returns the first problem.
pub(super) fn report(home: &Path, on_event: OnEvent<'_>) -> Result<Option<Error>, Error> {
    let mut first = None;
    // A fork has its own line, and another exit code.
    for health in watch::health(home)?
        .into_iter()
        .filter(|one| !one.is_forked)
    {
        on_event(Event::Watched(&health))?;
        first = first.or(health
            .problem
            .map(|what| Error::failed(Printable(&what)).with_hint(health.hint)));
    }
    Ok(first)
}
