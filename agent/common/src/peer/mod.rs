//! Manages the federation, whose members follow each other's logs and can hold each other's copies.

pub mod copies;
mod hold;
mod list;

use std::collections::BTreeSet;

use network::{control::Client, node::Multiaddr, sharing};
use protocol::log::{entry::Action, keys::ORIGIN_PREFIX};
use snapshot::{
    federation::{ADDRESSES_MAX, Federation, Invite, Member, RECIPIENTS_MAX, Role},
    home::Home,
    keys::RecipientSet,
    name::Name,
};
use store::file_lock::FileLock;
use tlog::{OwnLog, add_auditors, now_ms, remove_auditors};

use crate::{Error, ErrorCode, Session, input::listen_address, text::Printable};

pub use self::{
    hold::{Hold, HoldOptions},
    list::{Peer, list},
};

/// Contents of an invite.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct InviteOptions {
    /// Include this address of the node; can be repeated [default: the addresses of the running agent]
    #[arg(long, value_name = "MULTIADDR", value_parser = listen_address)]
    pub address: Vec<Multiaddr>,
}

/// Node to add to the federation.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct AddOptions {
    /// Invite that `souverain peer invite` printed on the other node
    #[arg(value_name = "INVITE", required = true)]
    pub invite: Vec<String>,
    /// Name the node; the name then stands for its peer id, its addresses, its log and its keys
    #[arg(long, value_name = "NAME", value_parser = peer_name)]
    pub name: Option<Name>,
    /// Set the role of the node; can be repeated
    #[arg(long, value_enum, value_name = "ROLE", default_value = "tenant")]
    pub role: Vec<RoleChoice>,
    #[command(flatten)]
    pub hold: HoldOptions,
}

/// Role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum RoleChoice {
    /// Records its operations in its log, as every member does
    Tenant,
    /// Cosigns the logs of others, and its cosignatures count
    Witness,
    /// Can decrypt the details of future entries in the log of this node
    Auditor,
}

/// Returns the invite of this node.
pub fn invite(session: &Session, options: &InviteOptions) -> Result<String, Error> {
    let home = session.open_home()?;
    let peer = home.peer_id();
    let addresses = match options.address.is_empty() {
        false => options.address.clone(),
        true => agent_addresses(&home)?,
    };
    let mut addresses: Vec<Multiaddr> = addresses
        .into_iter()
        .map(|address| address.with_p2p(peer))
        .collect::<Result<_, _>>()
        .map_err(|address| Error::usage(format!("{address} belongs to another peer")))?;
    addresses.truncate(ADDRESSES_MAX);
    let recipients = home.default_recipients()?;
    let recipients = recipients.strings().filter(|one| one.starts_with("age1"));
    let invite = Invite {
        peer,
        addresses,
        log: OwnLog::new(&home, session.id.into_bytes()).vkey(now_ms())?,
        witness: Some(home.witness_key()?.key().clone()),
        recipients: recipients.take(RECIPIENTS_MAX).map(str::to_owned).collect(),
    };
    Ok(format!("{invite:#}"))
}

/// Adds a member, or changes its roles and its quota. A running agent applies the change at once.
pub fn add(session: &Session, options: &AddOptions) -> Result<Peer, Error> {
    session.logged(|| add_member(session, options))
}

/// Removes the members with this name, peer id or origin. Warns of the access that they keep.
pub fn remove(session: &Session, member: &str) -> Result<(), Error> {
    session.logged(|| remove_members(session, member))
}

/// Returns the addresses of the running agent. Leaves out loopback addresses if there are others.
fn agent_addresses(home: &Home) -> Result<Vec<Multiaddr>, Error> {
    let Some(agent) = Client::connect(home.path()) else {
        return Err(Error::failed(
            "cannot find the addresses of this node: no agent is running on this home",
        )
        .with_code(ErrorCode::NoAgent)
        .with_hint("start one with `souverain agent run`, or pass `--address MULTIADDR`"));
    };
    let status = agent.status()?;
    let all = status.external.iter().chain(&status.listening);
    let all: BTreeSet<&str> = all.map(String::as_str).collect();
    let is_local = |text: &&&str| text.starts_with("/ip4/127.") || text.starts_with("/ip6/::1/");
    let mut chosen: Vec<&&str> = all.iter().filter(|text| !is_local(text)).collect();
    if chosen.is_empty() {
        chosen = all.iter().collect();
    }
    Ok(chosen.iter().filter_map(|text| text.parse().ok()).collect())
}

fn add_member(session: &Session, options: &AddOptions) -> Result<Peer, Error> {
    let home = session.open_home()?;
    let invite: Invite = options.invite.join(" ").parse()?;
    if invite.peer == home.peer_id() {
        return Err(Error::usage("cannot add this node to its own federation")
            .with_hint("pass what `souverain peer invite` printed on the other node"));
    }
    let mut roles: BTreeSet<Role> = options.role.iter().map(|role| (*role).into()).collect();
    // Every member has a log.
    roles.insert(Role::Tenant);
    if roles.contains(&Role::Witness) && invite.witness.is_none() {
        return Err(Error::usage(
            "cannot add the peer as a witness: the invite contains no key for cosignatures",
        )
        .with_hint("ask for an invite from a later version of souverain"));
    }
    if roles.contains(&Role::Auditor) && invite.recipients.is_empty() {
        return Err(Error::usage(
            "cannot add the peer as an auditor: the invite contains no recipient",
        )
        .with_hint("leave out `--role auditor`, then run `souverain log auditor add RECIPIENT`"));
    }
    let _lock = lock_names(session, &home)?;
    let mut federation = Federation::load(home.path())?;
    let account = options.hold.account(&home, &invite)?;
    let inherited = options
        .hold
        .remove_replaced(account.as_ref(), &mut federation);
    let name = options.name(session, &federation, &invite)?.or(inherited);
    let member = Member {
        roles,
        name,
        invite,
    };
    federation.insert(member.clone())?;
    begin_log_entry(session, &home, &member)?;
    if member.roles.contains(&Role::Auditor) {
        add_auditors(&home, &RecipientSet::parse(&member.invite.recipients)?)?;
    }
    options.hold.apply(session, &home, account, &member)?;
    federation.save(&home)?;
    session.log_entry.record_success()?;
    notify_agent(session, &home)?;
    Peer::of(&home, &member)
}

impl AddOptions {
    /// Returns the new name of a member, or the name that it has already.
    fn name(
        &self,
        session: &Session,
        federation: &Federation,
        invite: &Invite,
    ) -> Result<Option<Name>, Error> {
        if let Some(name) = &self.name {
            if sharing::groups(&session.open_store_to_read("peer add")?)?.contains_key(name) {
                return Err(Error::usage(format!("a group has the name {name}"))
                    .with_hint("choose another name: peers and groups share one set of names"));
            }
            return Ok(Some(name.clone()));
        }
        let Some(Member {
            name: Some(name),
            invite: known,
            ..
        }) = federation.named(invite.log.name()).next()
        else {
            return Ok(None);
        };
        // Anybody can write an invite with the log of a member. It must not inherit the exports for that member.
        if (known.peer, &known.log, &known.recipients)
            != (invite.peer, &invite.log, &invite.recipients)
        {
            return Err(Error::failed(format!(
                "the invite names the log of {name}, but has other keys"
            ))
            .with_hint(format!(
                "if you are sure that it comes from {name}, add `--name {name}`"
            )));
        }
        Ok(Some(name.clone()))
    }
}

/// Parses a name that cannot be mistaken for a recipient or a CID.
fn peer_name(text: &str) -> Result<Name, String> {
    if text.starts_with("age1") || text.parse::<cid::Cid>().is_ok() {
        return Err("a name must not look like a key or a CID".to_owned());
    }
    text.parse::<Name>().map_err(|error| error.to_string())
}

/// Keeps other commands from changing members and groups, until the returned file is closed.
pub(crate) fn lock_names(session: &Session, home: &Home) -> Result<FileLock, Error> {
    session.take_lock(
        &home.path().join("names.lock"),
        "another command that changes peers or groups",
    )
}

fn remove_members(session: &Session, member: &str) -> Result<(), Error> {
    let home = session.open_home()?;
    let _lock = lock_names(session, &home)?;
    let mut federation = Federation::load(home.path())?;
    let members: Vec<Member> = federation.named(member).cloned().collect();
    if members.is_empty() {
        return Err(Error::failed(format!(
            "{} is not a member of the federation",
            Printable(member)
        ))
        .with_code(ErrorCode::NoSuchPeer)
        .with_hint("`souverain peer list` lists the members"));
    }
    for member in &members {
        federation.remove(&member.invite.origin());
        begin_log_entry(session, &home, member)?;
        session
            .log_entry
            .add_detail("removed", member.invite.log.name());
        if member.roles.contains(&Role::Auditor) {
            remove_auditors(&home, &RecipientSet::parse(&member.invite.recipients)?)?;
        }
        federation.save(&home)?;
        session.log_entry.record_success()?;
    }
    notify_agent(session, &home)?;
    for member in &members {
        report_remains(session, &home, member)?;
    }
    Ok(())
}

/// Says what a removed member still has, with the ids that now replace its name.
fn report_remains(session: &Session, home: &Home, member: &Member) -> Result<(), Error> {
    let Invite {
        peer, recipients, ..
    } = &member.invite;
    let store = session.open_store_to_read("peer remove")?;
    for (root, _) in sharing::shares(&store)?
        .iter()
        .filter(|(_, share)| share.peers.contains(peer))
    {
        session.warn("peer-keeps-access", format!("the peer can still fetch a snapshot: `souverain share {root} --without {peer}` ends this"))?;
    }
    for (group, _) in sharing::groups(&store)?
        .iter()
        .filter(|(_, peers)| peers.contains(peer))
    {
        session.warn(
            "peer-keeps-access",
            format!(
                "the peer is still in a group: `souverain group {group} --remove {peer}` ends this"
            ),
        )?;
    }
    for auditor in tlog::auditors(home)?.iter().flat_map(RecipientSet::strings) {
        if recipients.iter().any(|recipient| recipient == auditor) {
            session.warn("peer-keeps-access", format!("the peer is still an auditor: `souverain log auditor remove {auditor}` ends this"
            ))?;
        }
    }
    if hold::account_of(home, peer)?.is_some() {
        session.note(format!(
            "its copies stay in this home: `souverain peer drop {peer}` deletes them"
        ));
    }
    if let Some(name) = &member.name {
        let origin = member.invite.origin();
        session.note(format!("the name {name} no longer works, also in plans; `souverain log forget {origin}` deletes the copy of its log"));
    }
    Ok(())
}

/// Begins the log entry for a change of a member.
pub(crate) fn begin_log_entry(
    session: &Session,
    home: &Home,
    member: &Member,
) -> Result<(), Error> {
    session.log_entry.begin(home, Action::FEDERATION)?;
    let origin = member.invite.log.name();
    if let Some(Ok(genesis)) = origin.strip_prefix(ORIGIN_PREFIX).map(str::parse) {
        session.log_entry.add_subject(&genesis);
    }
    session.log_entry.add_detail("member", &member.to_string());
    Ok(())
}

fn notify_agent(session: &Session, home: &Home) -> Result<(), Error> {
    if let Some(Err(error)) = Client::connect(home.path()).map(Client::federation_changed) {
        session.warn(
            "agent-not-updated",
            format!("the running agent has not applied the change yet: {error}"),
        )?;
    }
    Ok(())
}

impl From<RoleChoice> for Role {
    fn from(choice: RoleChoice) -> Self {
        match choice {
            RoleChoice::Tenant => Self::Tenant,
            RoleChoice::Witness => Self::Witness,
            RoleChoice::Auditor => Self::Auditor,
        }
    }
}
