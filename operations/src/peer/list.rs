//! `souverain peer list`: prints the members of the federation.

use network::control::Client;
use operations::Error;
use serde::Serialize;
use snapshot::{
    federation::{Federation, Member},
    home::Home,
    name::Name,
};

use super::hold::{self, JsonHold};
use crate::context::Context;

#[derive(Serialize)]
struct JsonMember {
    name: Option<String>,
    peer: String,
    origin: String,
    roles: Vec<&'static str>,
    entries: u64,
    connected: Option<bool>,
    forked: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    hold: Option<JsonHold>,
}

pub(super) fn list(context: &Context) -> Result<(), Error> {
    let home = context.open_home()?;
    let federation = Federation::load(home.path())?;
    let mut members = federation.members().peekable();
    if members.peek().is_none() {
        context.note("the federation has no members");
    }
    members.try_for_each(|member| print_member(context, &home, member))
}

pub(super) fn print_member(context: &Context, home: &Home, member: &Member) -> Result<(), Error> {
    let origin = member.invite.origin();
    let genesis = crate::commands::log::parse_origin(origin.as_str())?;
    let kept = tlog::open_followed(home.path(), &genesis)?;
    let peer = member.invite.peer.to_string();
    let status = Client::connect(home.path()).and_then(|agent| agent.status().ok());
    let connected = status.map(|status| status.peers.iter().any(|other| other.peer == peer));
    let account = hold::account_of(home, &member.invite.peer)?;
    let shown = JsonMember {
        hold: account.as_ref().map(|account| JsonHold::of(account).0),
        name: member.name.as_ref().map(Name::to_string),
        roles: member.roles.iter().map(|role| role.as_str()).collect(),
        entries: kept.map_or(0, |kept| kept.head().size),
        forked: tlog::stored_forks(home.path())?
            .iter()
            .any(|fork| fork.accuses_log && fork.origin == origin),
        origin: origin.to_string(),
        peer,
        connected,
    };
    let connection = match shown.connected {
        Some(true) => "  connected",
        _ => "",
    };
    let forked = if shown.forked { "  FORKED" } else { "" };
    let hold = shown.hold.as_ref().map(|hold| format!("  {hold}"));
    let hold = hold.unwrap_or_default();
    let text = format!(
        "{}  {}  {}  {} entries{connection}{forked}{hold}",
        match &shown.name {
            Some(name) => format!("{name} ({})", shown.peer),
            None => shown.peer.clone(),
        },
        shown.roles.join(","),
        shown.origin,
        shown.entries
    );
    context.ui.print_result("member", &shown, text)
}
