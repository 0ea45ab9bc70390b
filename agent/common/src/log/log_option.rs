//! Chooses a log in the home.

use std::path::PathBuf;

use cid::Cid;
use delivery::{
    roster::Roster,
    rounds::{RoundLog, gossip},
};
use protocol::log::keys::{ORIGIN_PREFIX, origin_of};
use store::log::LogReader;
use tlog::{SourceError, paths};

use crate::{Error, Session};

/// Choice of a log in the home.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[non_exhaustive]
pub struct LogOption {
    /// Use the log of another node that this home follows, by its name or origin [default: this home's own log]
    #[arg(long, value_name = "ORIGIN")]
    pub origin: Option<String>,
    /// Use the log of rounds, which covers all tenants of a server
    #[arg(long, conflicts_with = "origin")]
    #[serde(skip)]
    pub all_tenants: bool,
}

impl LogOption {
    pub(super) const ROUNDS: Self = Self {
        origin: None,
        all_tenants: true,
    };

    pub(super) fn followed(origin: &str) -> Self {
        Self {
            origin: Some(origin.to_owned()),
            all_tenants: false,
        }
    }

    pub(super) fn is_own(&self) -> bool {
        self.origin.is_none() && !self.all_tenants
    }

    pub(super) fn open(&self, session: &Session) -> Result<LogReader, Error> {
        let home = session.open_home()?;
        if self.is_own() {
            tlog::check_not_lost(&home)?;
        }
        let opened = LogReader::open(&self.directory(session)?).map_err(SourceError::from)?;
        opened.ok_or_else(|| match &self.origin {
None if self.all_tenants => Error::failed("this home has no log of rounds")
.with_hint("on a server, the first run of a plan with `--each-tenant` creates it; elsewhere, `souverain log follow KEY` gets a copy"),
None => Error::failed("this home has no log yet")
.with_hint("the first operation that changes the home creates the log"),
Some(origin) => Error::failed(format!("this home has no log of {origin}")),
})
    }

    /// Returns the directory of the log. A home without rounds of its own uses those that it follows.
    pub(super) fn directory(&self, session: &Session) -> Result<PathBuf, Error> {
        let home = session.home()?;
        if let Some(origin) = &self.origin {
            return Ok(paths::followed_dir(
                &home,
                &resolve_origin(session, origin)?,
            ));
        }
        if !self.all_tenants {
            return Ok(paths::own_dir(&home));
        }
        let own = paths::own_dir(&RoundLog::path_in(&home));
        if own.exists() || Roster::current(&home)?.is_some() {
            return Ok(own);
        }
        match &gossip::followed(&home)?[..] {
            [] => Ok(own),
            [one] => Ok(paths::followed_dir(&home, &parse_origin(&one.origin)?)),
            _ => Err(
                Error::usage("this home follows the rounds of several operators")
                    .with_hint("choose one with `--origin ORIGIN`; `souverain status` lists them"),
            ),
        }
    }
}

/// Opens the log of rounds of this server. Creates it, so that its key can be handed out before the first round.
pub(super) fn round_log(session: &Session) -> Result<RoundLog, Error> {
    let home = session.open_home()?;
    if let Some((roster, name)) = Roster::of_hosted(home.path())? {
        return Err(Error::usage(format!(
            "this is the home of the tenant {name}, and not of its server"
        ))
        .with_hint(format!("pass `--home {}`", roster.home().display())));
    }
    Ok(RoundLog::open_or_create(
        home.path(),
        session.id.into_bytes(),
    )?)
}

/// Returns the CID of the first entry of a log, given its origin or the name of its peer or subscription.
pub(super) fn resolve_origin(session: &Session, given: &str) -> Result<Cid, Error> {
    let peer = session.find_peer(given)?;
    if let (None, Some(home)) = (&peer, session.open_home_if_any()?)
        && let Ok(subscription) = crate::subscriptions::find(&home, Some(given))
    {
        return parse_origin(subscription.origin());
    }
    parse_origin(peer.as_ref().map_or(given, |peer| peer.log.name()))
}

/// Returns the CID of the first entry, which the origin of a log contains.
pub fn parse_origin(origin: &str) -> Result<Cid, Error> {
    let cid = origin.strip_prefix(ORIGIN_PREFIX).unwrap_or(origin);
    let cid = cid.parse().ok().filter(|cid: &Cid| {
        let full = origin_of(cid);
        full.as_str() == origin || cid.to_string() == origin
    });
    cid.ok_or_else(|| {
        Error::usage(format!("{origin} is not the origin of a log")).with_hint(format!(
            "an origin is {ORIGIN_PREFIX}CID, as `souverain log vkey` begins with; `souverain peer list` lists names and origins"
        ))
    })
}
