//! Lists the members of the federation.

use network::control::Client;
use serde::Serialize;
use snapshot::{
    federation::{Federation, Member},
    home::Home,
    name::Name,
};

use super::hold::{self, Hold};
use crate::{Error, Session};

/// Member of the federation, as this home knows it.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Peer {
    pub name: Option<String>,
    pub peer: String,
    pub origin: String,
    pub roles: Vec<&'static str>,
    /// Size of the copy of its log in this home.
    pub entries: u64,
    /// `None` if no agent runs.
    pub connected: Option<bool>,
    pub forked: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
}

/// Reports each member.
pub fn list(
    session: &Session,
    on_member: &mut dyn FnMut(&Peer) -> Result<(), Error>,
) -> Result<(), Error> {
    let home = session.open_home()?;
    let federation = Federation::load(home.path())?;
    let mut members = federation.members().peekable();
    if members.peek().is_none() {
        session.note("the federation has no members");
    }
    members.try_for_each(|member| on_member(&Peer::of(&home, member)?))
}

impl Peer {
    pub(super) fn of(home: &Home, member: &Member) -> Result<Self, Error> {
        let origin = member.invite.origin();
        let genesis = holders::holding::genesis(&member.invite);
        let kept = tlog::open_followed(home.path(), &genesis)?;
        let peer = member.invite.peer.to_string();
        let status = Client::connect(home.path()).and_then(|agent| agent.status().ok());
        let connected = status.map(|status| status.peers.iter().any(|other| other.peer == peer));
        let account = hold::account_of(home, &member.invite.peer)?;
        Ok(Self {
            hold: account.as_ref().map(|account| Hold::of(account).0),
            name: member.name.as_ref().map(Name::to_string),
            roles: member.roles.iter().map(|role| role.as_str()).collect(),
            entries: kept.map_or(0, |kept| kept.head().size),
            forked: tlog::stored_forks(home.path())?
                .iter()
                .any(|fork| fork.accuses_log && fork.origin == origin),
            origin: origin.to_string(),
            peer,
            connected,
        })
    }
}
