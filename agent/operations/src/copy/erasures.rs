//! Keeps the list of erasures equal in a home and at its holders. The mirrors of a hosted home have their own way.

use delivery::held_erasures;
use holders::copies::Settings;
use snapshot::home::Home;

use crate::{Error, Session};

/// Warns of each holder that cannot be reached.
pub fn exchange_with_all(session: &Session, home: &Home) -> Result<(), Error> {
    for holder in Settings::list(home.path())? {
        if let Err(error) = exchange(session, home, &holder) {
            let text = format!(
                "the erasures at {} can differ from those of this home until the next copy, so a recovery can bring a person back: {error}",
                holder.name
            );
            session.warn("erasure-not-forwarded", text)?;
        }
    }
    Ok(())
}

pub(super) fn exchange(session: &Session, home: &Home, holder: &Settings) -> Result<(), Error> {
    if tlog::hosted::is_hosted(home.path()) {
        return Ok(());
    }
    Ok(held_erasures::exchange(session.caller(home), holder)?)
}
