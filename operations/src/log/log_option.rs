//! Chooses a log in the home.

use cid::Cid;
use protocol::log::keys::{ORIGIN_PREFIX, origin_of};
use store::log::LogReader;
use tlog::SourceError;

use crate::{Error, Session};

/// Choice of a log in the home.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[non_exhaustive]
pub struct LogOption {
    /// Use the log of another node that this home follows, by its name or origin [default: this home's own log]
    #[arg(long, value_name = "ORIGIN")]
    pub origin: Option<String>,
}

impl LogOption {
    pub(super) fn is_own(&self) -> bool {
        self.origin.is_none()
    }

    pub(super) fn open(&self, session: &Session) -> Result<LogReader, Error> {
        let home = session.open_home()?;
        let opened = match &self.origin {
            None => {
                tlog::check_not_lost(&home)?;
                tlog::open_own(home.path())
            }
            Some(origin) => tlog::open_followed(home.path(), &resolve_origin(session, origin)?),
        };
        let opened = opened.map_err(SourceError::from)?;
        opened.ok_or_else(|| match &self.origin {
            None => Error::failed("this home has no log yet")
                .with_hint("the first operation that changes the home creates the log"),
            Some(origin) => Error::failed(format!("this home has no log of {origin}")),
        })
    }
}

/// Returns the CID of the first entry of a log, given its origin or the name of its peer or subscription.
pub(super) fn resolve_origin(session: &Session, given: &str) -> Result<Cid, Error> {
    let peer = session.find_peer(given)?;
    if let (None, Some(home)) = (&peer, session.open_home_if_any()?)
        && let Ok(subscription) = crate::subscribe::find(&home, Some(given))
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
