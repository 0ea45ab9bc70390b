//! Checks snapshots, signed files and live copies: `souverain verify`.

pub use common::verify::*;
use common::{Error, Session};

/// Verifies the input, all snapshots, or the live copies. Damage is an error for which [`Error::is_unverified`] is true.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    if !options.live_copies {
        return common::verify::run(session, options, on_event);
    }
    options.check()?;
    subscriber::live_copy::verify(session, options.repair, &mut |report| {
        on_event(Event::LiveCopy(report))
    })
}
