//! Follows an operator's log of rounds, and compares it with the copies of witnesses and peers.

use delivery::{
    Address,
    rounds::{
        Replica,
        gossip::{self, Choice},
    },
};
use protocol::{log::entry::Action, note::VerifierKey};
use serde::Serialize;
use snapshot::home::Home;

use crate::{Error, Session, followed_rounds, subscriptions};

use super::parse_origin;

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Key that `souverain log vkey --all-tenants` prints at the operator, or the name of a subscription
    #[arg(value_name = "VKEY|NAME")]
    pub log: String,
    /// Compare the log with the server or node at this multiaddr or URL from now on; can be repeated
    #[arg(long, value_name = "ADDRESS")]
    pub peer: Vec<Address>,
    /// Remove a peer that `--peer` has added; can be repeated
    #[arg(long, value_name = "ADDRESS")]
    pub without: Vec<Address>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// `None` for a subscription that has seen no round yet.
    pub origin: Option<String>,
    /// Number of entries in the copy.
    pub size: u64,
    pub peers: Vec<String>,
    /// Key with which this node cosigns, once the operator's policy names it.
    pub witness: String,
}

/// Stores the choice, and meets the peers once. The choice stays if they cannot be reached.
pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    let home = session.open_home()?;
    let key = options
        .log
        .contains('+')
        .then(|| parse_key(&options.log))
        .transpose()?;
    let (chosen, origin) = if let Some(key) = &key {
        Replica::in_home(home.path(), key.name())?.create()?;
        (key.name().to_owned(), Some(key.name().to_owned()))
    } else {
        let subscription = subscriptions::find(&home, Some(&options.log))?;
        (
            subscription.origin().to_owned(),
            subscription.standing.origin().map(str::to_owned),
        )
    };
    let text = key.as_ref().map(ToString::to_string);
    let peers = choose(
        session,
        &home,
        Choice {
            origin: &chosen,
            key: text.as_deref(),
            added: &options.peer,
            removed: &options.without,
        },
    )?;
    let mut size = 0;
    if let Some(followed) = gossip::followed(home.path())?
        .iter()
        .find(|one| Some(&one.origin) == origin.as_ref())
    {
        followed_rounds::meet(session, home.path(), followed)?;
        size = Replica::in_home(home.path(), &followed.origin)?.size()?;
    }
    Ok(Report {
        origin,
        size,
        peers: peers.iter().map(ToString::to_string).collect(),
        witness: gossip::witness_key(home.path())?.key().to_string(),
    })
}

fn parse_key(text: &str) -> Result<VerifierKey, Error> {
    let key: VerifierKey = text.trim().parse().map_err(|_| {
        Error::usage("the key of the log is cut off or mistyped")
            .with_hint("`souverain log vkey --all-tenants` prints it in the operator's home")
    })?;
    parse_origin(key.name())?;
    Ok(key)
}

fn choose(session: &Session, home: &Home, choice: Choice<'_>) -> Result<Vec<Address>, Error> {
    let entry = &session.log_entry;
    session.logged(|| {
        entry.begin(home, Action::FEDERATION)?;
        entry.add_detail("followed", choice.origin);
        let peers = gossip::choose(home.path(), choice)?;
        entry.record_success()?;
        Ok(peers)
    })
}
