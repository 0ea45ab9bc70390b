//! Manages who can decrypt the details of future log entries.

use protocol::log::entry::Action;
use snapshot::{home::Home, keys::RecipientSet};
use tlog::{add_auditors, auditors, details::DetailsError, remove_auditors};

use crate::{Error, Session};

/// Returns the recipients of the auditors.
pub fn list(session: &Session) -> Result<Vec<String>, Error> {
    let auditors = auditors(&session.open_home()?)?;
    let recipients = auditors.iter().flat_map(RecipientSet::strings);
    Ok(recipients.map(str::to_owned).collect())
}

/// Adds auditors: recipients, files of recipients, or names of peers.
pub fn add(session: &Session, recipients: &[String]) -> Result<(), Error> {
    session.logged(|| change(session, recipients, add_auditors))
}

/// Removes auditors. They can still decrypt the details of earlier entries.
pub fn remove(session: &Session, recipients: &[String]) -> Result<(), Error> {
    session.logged(|| change(session, recipients, remove_auditors))
}

fn change(
    session: &Session,
    recipients: &[String],
    apply: fn(&Home, &RecipientSet) -> Result<(), DetailsError>,
) -> Result<(), Error> {
    let home = session.open_home()?;
    let recipients = session.recipients(recipients)?;
    session.log_entry.begin(&home, Action::AUDITOR)?;
    for recipient in recipients.strings() {
        session.log_entry.add_detail("recipient", recipient);
    }
    apply(&home, &recipients)?;
    session.log_entry.record_success()
}
