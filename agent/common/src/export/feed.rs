//! Follows the changes of the database of an export for each tenant.

use connectors::{database::DatabasePattern, has_prefix};
use owners::tenant::changes::Marks;
use snapshot::home::Home;
use tables::database::{Database, feed::FeedOptions};

use super::{Choice, Digest, Options};
use crate::{Error, Session};

/// Marks of the tenants of one database.
pub struct Followed {
    pub marks: Marks,
    identity: Vec<u8>,
}

impl Options {
    /// Opens the feed of the database, and reads the keys of the tenants with these ids.
    pub fn follow(
        &self,
        session: &Session,
        home: &Home,
        ids: &[String],
        options: &FeedOptions,
    ) -> Result<Followed, Error> {
        let databases = Vec::from_iter(self.sources.iter().filter(|source| has_prefix(source)));
        let [database] = databases[..] else {
            return Err(Error::usage("the plan does not have exactly one database"));
        };
        let each = self.tenant.each();
        if each.is_schema() || DatabasePattern::parse(database).is_some() {
            return Err(Error::usage("each tenant has a schema or a database"));
        }
        let mut feed = connectors::database::open_feed(&database.to_string_lossy(), options)?;
        let identity = feed.database().description().identity.clone();
        let sources = self.source_options(session, Some(home))?;
        let (request, _) = self.tenant.request_for(session, &identity, &sources)?;
        let marks = Marks::new(feed, &request, each, ids, &session.progress.uncounted())?;
        Ok(Followed { marks, identity })
    }

    /// Reads the changes since the last call.
    pub fn advance(
        &self,
        session: &Session,
        home: &Home,
        ids: &[String],
        followed: &mut Followed,
    ) -> Result<(), Error> {
        let sources = self.source_options(session, Some(home))?;
        let (request, _) = self
            .tenant
            .request_for(session, &followed.identity, &sources)?;
        Ok(followed
            .marks
            .advance(&request, ids, &session.progress.uncounted())?)
    }
}

impl Choice<'_> {
    /// Returns the sums from the slot, if they hold for this state.
    pub(super) fn sums_for(
        &self,
        session: &Session,
        database: &mut dyn Database,
    ) -> Result<Option<&[Digest]>, Error> {
        let Some(basis) = self.basis else {
            return Ok(None);
        };
        let holds = basis.holds_for(database, &session.progress.uncounted())?;
        Ok(self.sums.filter(|_| holds))
    }
}

/// Fails if a state can lack changes that were committed before its round.
pub(super) fn refuse_standby(database: &mut dyn Database) -> Result<(), Error> {
    if database.is_standby()? {
        return Err(Error::failed(
            "cannot tell how current the rows are: the server is a standby, or read-only, or replicates another one",
        )
        .with_hint("give a plan with `every` an address that leads only to the primary; a promoted server must no longer have a subscription or a source; a cluster with several writers needs `wsrep_sync_wait = 1` or `group_replication_consistency = BEFORE`"));
    }
    Ok(())
}
