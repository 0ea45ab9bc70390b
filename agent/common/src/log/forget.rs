//! Deletes the copy of a log that this node no longer follows.

use cid::Cid;
use delivery::rounds::gossip;
use protocol::log::{entry::Action, keys::origin_of};
use serde::Serialize;
use snapshot::home::Home;
use tlog::LogRemoval;

use super::log_option::resolve_origin;
use crate::{Error, Session};

/// Copy of a log, with the number of its fork proofs, which are kept.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub origin: String,
    pub entries: Option<u64>,
    pub bytes: u64,
    pub forks: usize,
    pub removed: bool,
}

/// Copy to delete. It is locked until this value is dropped.
pub struct Planned<'a> {
    pub report: Report,
    session: &'a Session,
    home: Home,
    genesis: Cid,
    found: LogRemoval,
}

/// Finds the copy of a log by its origin or the name of its peer, and deletes nothing.
pub fn prepare<'a>(session: &'a Session, origin: &str) -> Result<Planned<'a>, Error> {
    let home = session.open_home()?;
    let genesis = resolve_origin(session, origin)?;
    let origin = origin_of(&genesis);
    if let Some(own) = tlog::open_own(home.path())?
        && *tlog::key_history(&own)?.origin() == origin
    {
        return Err(Error::usage("cannot delete this node's own log")
            .with_hint("`souverain peer list` lists the logs that it follows"));
    }
    let found = LogRemoval::find(home.path(), &genesis)?;
    let report = Report {
        origin: origin.to_string(),
        entries: found.entries,
        bytes: found.bytes,
        forks: found.forks,
        removed: false,
    };
    Ok(Planned {
        report,
        session,
        home,
        genesis,
        found,
    })
}

impl Planned<'_> {
    pub fn apply(self) -> Result<Report, Error> {
        let entry = &self.session.log_entry;
        self.session.logged(|| {
            entry.begin(&self.home, Action::FEDERATION)?;
            entry.add_subject(&self.genesis);
            entry.add_detail("forgotten", &self.report.origin);
            gossip::unfollow(self.home.path(), &self.report.origin)?;
            self.found.remove()?;
            entry.record_success()
        })?;
        Ok(Report {
            removed: true,
            ..self.report
        })
    }
}
