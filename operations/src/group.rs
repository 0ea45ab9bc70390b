//! `souverain group`: manages named groups of peers to share snapshots with.

use std::{collections::BTreeSet, str::FromStr};

use network::{node::PeerId, sharing};
use operations::{Error, input::OrName};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::name::Name;

use super::{
    peer::lock_names,
    share::{parse_peer_id, refresh_agent},
};
use crate::context::Context;

/// List or change groups of peers to share snapshots with
///
/// Without a name, lists all groups. A change applies at once to all snapshots that are shared with the group (see
/// `souverain share`). Removing the last peer deletes the group.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Name of the group; without options, prints its peers
    #[arg(value_name = "GROUP")]
    group: Option<Name>,
    /// Add this peer; can be repeated
    #[arg(long, value_name = "PEER", requires = "group")]
    add: Vec<Member>,
    /// Remove this peer, or `all` peers; can be repeated
    #[arg(long, value_name = "PEER|all", requires = "group")]
    remove: Vec<Removal>,
}

#[derive(Clone, Debug)]
struct Member(OrName<PeerId>);

#[derive(Clone, Debug)]
enum Removal {
    Peer(OrName<PeerId>),
    All,
}

#[derive(Debug, thiserror::Error)]
#[error("not a peer id, such as 12D3…, or the name of a peer")]
struct MemberError;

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

#[derive(Serialize)]
struct Group {
    name: String,
    peers: Vec<String>,
}

impl Group {
    fn new(name: &Name, peers: &BTreeSet<PeerId>) -> Self {
        Self {
            name: name.to_string(),
            peers: peers.iter().map(ToString::to_string).collect(),
        }
    }
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let Some(name) = &self.group else {
            return list(context);
        };
        let is_read_only = self.add.is_empty() && self.remove.is_empty();
        let _lock = match is_read_only {
            true => None,
            false => Some(lock_names(context, &context.open_home()?)?),
        };
        if context.find_peer(name.as_str())?.is_some() {
            return Err(Error::usage(format!("{name} is the name of a peer"))
                .with_hint("choose another name: peers and groups share one set of names"));
        }
        let store = if is_read_only {
            context.open_store_to_read("group")?
        } else {
            let store = context.open_store_and_log("group", Action::GROUP)?;
            context.log_entry.add_detail("group", &name.to_string());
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
                    Removal::Peer(peer) => drop(peers.remove(&context.peer_id(peer)?)),
                }
            }
            for Member(peer) in &self.add {
                peers.insert(context.peer_id(peer)?);
            }
            sharing::set_group(&store, name, &peers)?;
            drop(turn);
            drop(store);
            for peer in &peers {
                context.log_entry.add_detail("peers", &peer.to_string());
            }
            context.log_entry.record_success()?;
            refresh_agent(context)?;
        }
        let group = Group::new(name, &peers);
        if peers.is_empty() && !context.ui.is_json() {
            context.note("the group has no peers");
            return Ok(());
        }
        let lines: Vec<String> = group.peers.iter().map(|peer| context.label(peer)).collect();
        context.ui.print_result("group", &group, lines.join("\n"))
    }
}

fn list(context: &Context) -> Result<(), Error> {
    let store = context.open_store_to_read("group")?;
    for (name, peers) in sharing::groups(&store)? {
        let group = Group::new(&name, &peers);
        let line = format!("{name}  {} peers", peers.len());
        context.ui.print_result("group", &group, line)?;
    }
    Ok(())
}
