//! Keeps the list of erasures equal in a home and at its holders.

use delivery::held_erasures;
use holders::copies::{Copier, Settings};
use snapshot::home::Home;

use super::open;
use crate::{Error, Session};

/// Sends the erasures to each holder that lacks some, and warns if it cannot.
pub fn exchange_with_all(session: &Session, home: &Home) -> Result<(), Error> {
    for holder in Settings::list(home.path())? {
        if !held_erasures::is_behind(home, &holder)? {
            continue;
        }
        let sent =
            open(session, home, &holder).and_then(|copier| exchange(session, &copier, &holder));
        if let Err(error) = sent {
            let text = format!(
                "a recovery from {0} can bring a person back until `souverain copy test {0}` or the next copy: {error}",
                holder.name
            );
            session.warn("erasure-not-forwarded", text)?;
        }
    }
    Ok(())
}

/// Returns the error for the first holder that lacks erasures.
pub fn first_behind(home: &Home) -> Result<Option<Error>, Error> {
    for holder in Settings::list(home.path())? {
        if held_erasures::is_behind(home, &holder)? {
            let name = holder.name;
            let error = Error::failed(format!(
                "{name} lacks erasures, so a recovery from it can bring a person back"
            ));
            return Ok(Some(
                error.with_hint(format!("`souverain copy test {name}` sends them")),
            ));
        }
    }
    Ok(None)
}

pub(super) fn exchange(
    session: &Session,
    copier: &Copier<'_>,
    holder: &Settings,
) -> Result<(), Error> {
    let home = session.open_home()?;
    held_erasures::exchange(session.caller(&home), holder, copier).map_err(|error| {
        Error::from(error).within(format!("cannot send the erasures to {}", holder.name))
    })
}
