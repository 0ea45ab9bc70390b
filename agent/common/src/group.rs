//! Lists and changes named groups of peers to share snapshots with.

use std::{collections::BTreeSet, str::FromStr};

use network::{node::PeerId, sharing};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::name::Name;

use crate::{
    Error, Session,
    input::OrName,
    peer::lock_names,
    share::{parse_peer_id, refresh_agent},
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Name of the group; without options, prints its peers
    #[arg(value_name = "GROUP")]
    pub group: Option<Name>,
    /// Add this peer; can be repeated
    #[arg(long, value_name = "PEER", requires = "group")]
    pub add: Vec<Member>,
    /// Remove this peer, or `all` peers; can be repeated
    #[arg(long, value_name = "PEER|all", requires = "group")]
    pub remove: Vec<Removal>,
}

#[derive(Clone, Debug)]
pub struct Member(pub OrName<PeerId>);

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Removal {
    Peer(OrName<PeerId>),
    All,
}

#[derive(Debug, thiserror::Error)]
#[error("not a peer id, such as 12D3…, or the name of a peer")]
pub struct MemberError;

impl FromStr for Member {
    type Err = MemberError;

    fn from_str(text: &str) -> Result<Self, MemberError> {
        OrName::new(text, parse_peer_id(text).ok_or(MemberError)).map(Self)
    }
}

impl FromStr for Removal {
    type Err = MemberError;

    fn from_str(text: &str) -> Result<Self, MemberError> {
        match text {
            "all" => Ok(Self::All),
            text => text.parse().map(|Member(peer)| Self::Peer(peer)),
        }
    }
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Group {
    pub name: String,
    pub peers: Vec<String>,
}

impl Group {
    fn new(name: &Name, peers: &BTreeSet<PeerId>) -> Self {
        Self {
            name: name.to_string(),
            peers: peers.iter().map(ToString::to_string).collect(),
        }
    }
}

/// Changes the named group as the options say, and returns it. Without a name, returns all groups.
pub fn run(session: &Session, options: &Options) -> Result<Vec<Group>, Error> {
    match &options.group {
        Some(name) => Ok(vec![session.logged(|| options.apply(session, name))?]),
        None => {
            let groups = sharing::groups(&session.open_store_to_read("group")?)?;
            Ok(groups
                .iter()
                .map(|(name, peers)| Group::new(name, peers))
                .collect())
        }
    }
}

impl Options {
    fn apply(&self, session: &Session, name: &Name) -> Result<Group, Error> {
        let is_read_only = self.add.is_empty() && self.remove.is_empty();
        let _lock = match is_read_only {
            true => None,
            false => Some(lock_names(session, &session.open_home()?)?),
        };
        if session.find_peer(name.as_str())?.is_some() {
            return Err(Error::usage(format!("{name} is the name of a peer"))
                .with_hint("choose another name: peers and groups share one set of names"));
        }
        let store = if is_read_only {
            session.open_store_to_read("group")?
        } else {
            let store = session.open_store_and_log("group", Action::GROUP)?;
            session.log_entry.add_detail("group", &name.to_string());
            store
        };
        let turn = match is_read_only {
            true => None,
            false => Some(store.keep_turn()?),
        };
        let mut peers = sharing::groups(&store)?.remove(name).unwrap_or_default();
        if !is_read_only {
            for removal in &self.remove {
                match removal {
                    Removal::All => peers.clear(),
                    Removal::Peer(peer) => drop(peers.remove(&session.peer_id(peer)?)),
                }
            }
            for Member(peer) in &self.add {
                peers.insert(session.peer_id(peer)?);
            }
            sharing::set_group(&store, name, &peers)?;
            drop(turn);
            drop(store);
            for peer in &peers {
                session.log_entry.add_detail("peers", &peer.to_string());
            }
            session.log_entry.record_success()?;
            refresh_agent(session)?;
        }
        Ok(Group::new(name, &peers))
    }
}
