//! Lists the pseudonym domains of masked copies, and destroys their keys.

use masking::domain;
use protocol::log::entry::Action;
use snapshot::name::Name;

use crate::{Error, ErrorCode, Session};

/// Destruction of the key of a domain that exists.
pub struct Planned<'a> {
    session: &'a Session,
    name: &'a Name,
}

/// Returns the domains whose keys are in the home.
pub fn list(session: &Session) -> Result<Vec<Name>, Error> {
    Ok(domain::list(
        &session.open_store_to_read("list pseudonym domains")?,
    )?)
}

/// Checks that the home has the key of a domain, and changes nothing.
pub fn prepare_destruction<'a>(session: &'a Session, name: &'a Name) -> Result<Planned<'a>, Error> {
    match list(session)?.contains(name) {
        true => Ok(Planned { session, name }),
        false => Err(
            Error::failed(format!("this home has no pseudonym domain {name}"))
                .with_code(ErrorCode::NotFound)
                .with_hint("`souverain pseudonyms list` lists the domains"),
        ),
    }
}

impl Planned<'_> {
    /// Destroys the key, so that later copies get other pseudonyms. Calls `on_destroyed` before the log gets its entry.
    pub fn apply(self, on_destroyed: impl FnOnce() -> Result<(), Error>) -> Result<(), Error> {
        let Self { session, name } = self;
        session.logged(|| {
            let store = session.open_store_and_log("destroy a key", Action::ERASE)?;
            session.log_entry.add_detail("domain", name.as_str());
            domain::destroy(&store, name)?;
            session.log_entry.record_printed(on_destroyed())
        })
    }
}
