//! Shows and changes who can fetch a snapshot.

use std::{fmt, str::FromStr};

use cid::Cid;
pub use network::node::PeerId;
use network::{
    control::Client,
    sharing::{self, Share},
};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::name::Name;
use store::Store;

use crate::{Error, ErrorCode, Session, input::SnapshotRef, settings::text, text::as_text};

#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    #[serde(deserialize_with = "text::one")]
    pub snapshot: SnapshotRef,
    /// Give access to a peer, a group, or everyone (`public`); can be repeated
    #[arg(long, value_name = "PEER|GROUP|public")]
    #[serde(default, deserialize_with = "text::list")]
    pub with: Vec<Grantee>,
    /// Revoke the access of a peer or a group, `public` access, or `all` access; can be repeated
    #[arg(long, value_name = "PEER|GROUP|public|all")]
    #[serde(default, deserialize_with = "text::list")]
    pub without: Vec<Grantee>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Grantee {
    Public,
    All,
    Peer(PeerId),
    Group(Name),
}

/// Access rights of a snapshot.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    #[serde(serialize_with = "as_text")]
    pub cid: Cid,
    pub public: bool,
    pub groups: Vec<String>,
    pub peers: Vec<String>,
}

/// Gives and revokes access as the options say, and returns the resulting rights.
pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    session.logged(|| options.clone().apply(session))
}

impl fmt::Display for Grantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Public => f.write_str("public"),
            Self::All => f.write_str("all"),
            Self::Peer(peer) => peer.fmt(f),
            Self::Group(group) => group.fmt(f),
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("not a peer id (12D3…), the name of a peer or group, or `public`")]
pub struct GranteeError;

impl FromStr for Grantee {
    type Err = GranteeError;

    fn from_str(text: &str) -> Result<Self, GranteeError> {
        match text {
            "public" => Ok(Self::Public),
            "all" => Ok(Self::All),
            // Also accept an address that ends with the peer id.
            text => parse_peer_id(text)
                .map(Self::Peer)
                .or_else(|| text.parse().ok().map(Self::Group))
                .ok_or(GranteeError),
        }
    }
}

/// Parses a peer id, or an address that ends with one.
pub(crate) fn parse_peer_id(text: &str) -> Option<PeerId> {
    text.rsplit('/').next()?.parse().ok()
}

/// Tells the running agent, if there is one, that access rights have changed.
pub(crate) fn refresh_agent(session: &Session) -> Result<(), Error> {
    let home = session.home()?;
    if let Some(Err(error)) = Client::connect(&home).map(Client::refresh) {
        session.warn(
            "agent-not-updated",
            format!("the running agent has not applied the change yet: {error}"),
        )?;
    }
    Ok(())
}

impl Options {
    pub fn new(snapshot: SnapshotRef) -> Self {
        Self {
            snapshot,
            with: Vec::new(),
            without: Vec::new(),
        }
    }

    fn apply(mut self, session: &Session) -> Result<Report, Error> {
        if self.with.contains(&Grantee::All) {
            return Err(Error::usage("`all` is only for `--without`")
                .with_hint("pass `--with public` to give access to everyone"));
        }
        for grantee in self.with.iter_mut().chain(&mut self.without) {
            if let Grantee::Group(name) = grantee
                && let Some(invite) = session.find_peer(name.as_str())?
            {
                *grantee = Grantee::Peer(invite.peer);
            }
        }
        let is_read_only = self.with.is_empty() && self.without.is_empty();
        let store = if is_read_only {
            session.open_store_to_read("share")?
        } else {
            let action = match self.with.is_empty() {
                true => Action::UNSHARE,
                false => Action::SHARE,
            };
            session.open_store_and_log("share", action)?
        };
        let turn = match is_read_only {
            true => None,
            false => Some(store.keep_turn()?),
        };
        let root = self.snapshot.resolve(&store)?;
        session.log_entry.add_subject(&root);
        self.add_to_log(session);
        let mut share = sharing::share(&store, &root)?;
        if !is_read_only {
            self.check_groups(&store, &share)?;
            self.change(&mut share);
            sharing::set_share(&store, &root, &share)?;
            drop(turn);
            drop(store);
            session.log_entry.record_success()?;
            refresh_agent(session)?;
        }
        Ok(Report {
            cid: root,
            public: share.public,
            groups: share.groups.iter().map(ToString::to_string).collect(),
            peers: share.peers.iter().map(ToString::to_string).collect(),
        })
    }

    /// Adds the peers and groups to the log entry.
    fn add_to_log(&self, session: &Session) {
        for (name, list) in [("with", &self.with), ("without", &self.without)] {
            for grantee in list {
                session.log_entry.add_detail(name, &grantee.to_string());
            }
        }
        if self.with.contains(&Grantee::Public) {
            session.log_entry.add_holder(&Grantee::Public.to_string());
        }
    }

    /// Refuses groups that do not exist: their names are probably misspelt.
    fn check_groups(&self, store: &Store, share: &Share) -> Result<(), Error> {
        let groups = sharing::groups(store)?;
        // A share can still name a group that was deleted.
        let is_shared = |grantee: &Grantee| matches!(grantee, Grantee::Group(group) if share.groups.contains(group));
        let revoked = self.without.iter().filter(|grantee| !is_shared(grantee));
        for grantee in self.with.iter().chain(revoked) {
            if let Grantee::Group(group) = grantee
                && !groups.contains_key(group)
            {
                return Err(Error::usage(format!(
                    "there is no group {group}, and no peer has this name"
                ))
                .with_code(ErrorCode::NoSuchPeer)
                .with_hint(format!(
                    "`souverain group {group} --add PEER` creates the group"
                )));
            }
        }
        Ok(())
    }

    fn change(&self, share: &mut Share) {
        for grantee in &self.without {
            match grantee {
                Grantee::All => *share = Share::default(),
                Grantee::Public => share.public = false,
                Grantee::Peer(peer) => drop(share.peers.remove(peer)),
                Grantee::Group(group) => drop(share.groups.remove(group)),
            }
        }
        for grantee in &self.with {
            match grantee {
                Grantee::Public => share.public = true,
                Grantee::Peer(peer) => drop(share.peers.insert(*peer)),
                Grantee::Group(group) => drop(share.groups.insert(group.clone())),
                Grantee::All => {}
            }
        }
    }
}
