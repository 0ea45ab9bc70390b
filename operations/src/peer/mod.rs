//! `souverain peer`: manages the federation, whose members follow each other's logs.

mod copies;
pub(super) mod hold;
mod list;

use std::collections::BTreeSet;

use clap::ValueEnum;
use network::{control::Client, node::Multiaddr, sharing};
use operations::{Error, input::listen_address, text::Printable};
use protocol::log::{entry::Action, keys::ORIGIN_PREFIX};
use serde::Serialize;
use snapshot::{
    federation::{ADDRESSES_MAX, Federation, Invite, Member, RECIPIENTS_MAX, Role},
    home::Home,
    keys::RecipientSet,
    name::Name,
};
use tlog::{OwnLog, now_ms};

use self::{
    hold::HoldOptions,
    list::{list, print_member},
};
use super::log::auditor::{add_auditors, remove_auditors};
use crate::context::Context;

/// Manage the federation: nodes that follow each other's logs
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Invite(InviteArgs),
    Add(Box<AddArgs>),
    List(ListArgs),
    Remove(RemoveArgs),
    Copies(copies::ListArgs),
    Drop(copies::DropArgs),
    Unfreeze(copies::UnfreezeArgs),
}

/// Print an invite, to pass to `souverain peer add` on another node
///
/// The invite contains the addresses and the peer id of this node, the public keys for its log and its cosignatures, and its
/// age recipients.
#[derive(Debug, clap::Args)]
pub(crate) struct InviteArgs {
    /// Include this address of the node; can be repeated [default: the addresses of the running agent]
    #[arg(long, value_name = "MULTIADDR", value_parser = listen_address)]
    address: Vec<Multiaddr>,
}

/// Follow the log of another node, and let it follow the log of this one
///
/// Two nodes follow each other after each has added the other. A running agent applies the change at once. With --hold,
/// the agent also keeps encrypted copies of the other node's snapshots: see docs/peers.md. Add a node again to change its quota.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    souverain peer add \"$(souverain --home other peer invite)\" --name lyon --role witness")]
pub(crate) struct AddArgs {
    /// Invite that `souverain peer invite` printed on the other node
    #[arg(value_name = "INVITE", required = true)]
    invite: Vec<String>,
    /// Name the node; the name then stands for its peer id, its addresses, its log and its keys
    #[arg(long, value_name = "NAME", value_parser = peer_name)]
    name: Option<Name>,
    /// Set the role of the node; can be repeated
    #[arg(long, value_enum, value_name = "ROLE", default_value = "tenant")]
    role: Vec<RoleChoice>,
    #[command(flatten)]
    hold: HoldOptions,
}

/// Print the members of the federation, the sizes of their logs here, and their quotas
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {}

/// Stop following the log of a node, and stop sending this one's log to it
///
/// The copy of its log stays in this home: see `souverain log forget`.
#[derive(Debug, clap::Args)]
pub(crate) struct RemoveArgs {
    /// Name or peer id of the node, or the origin of its log
    #[arg(value_name = "PEER|ORIGIN")]
    member: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum RoleChoice {
    /// Records its operations in its log, as every member does
    Tenant,
    /// Cosigns the logs of others, and its cosignatures count
    Witness,
    /// Can decrypt the details of future entries in the log of this node
    Auditor,
}

#[derive(Serialize)]
struct JsonInvite {
    invite: String,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Invite(args) => args.run(context),
            Self::Add(args) => args.run(context),
            Self::List(ListArgs {}) => list(context),
            Self::Remove(args) => args.run(context),
            Self::Copies(args) => args.run(context),
            Self::Drop(args) => args.run(context),
            Self::Unfreeze(args) => args.run(context),
        }
    }
}

impl InviteArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let peer = home.peer_id();
        let addresses = match self.address.is_empty() {
            false => self.address,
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
            log: OwnLog::new(&home, context.id.into_bytes()).vkey(now_ms())?,
            witness: Some(home.witness_key()?.key().clone()),
            recipients: recipients.take(RECIPIENTS_MAX).map(str::to_owned).collect(),
        };
        let shown = JsonInvite {
            invite: format!("{invite:#}"),
        };
        context.ui.print_result("invite", &shown, &shown.invite)
    }
}

/// Returns the addresses of the running agent. Leaves out loopback addresses if there are others.
fn agent_addresses(home: &Home) -> Result<Vec<Multiaddr>, Error> {
    let Some(agent) = Client::connect(home.path()) else {
        return Err(Error::failed(
            "cannot find the addresses of this node: no agent is running on this home",
        )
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

impl AddArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let invite: Invite = self.invite.join(" ").parse()?;
        if invite.peer == home.peer_id() {
            return Err(Error::usage("cannot add this node to its own federation")
                .with_hint("pass what `souverain peer invite` printed on the other node"));
        }
        let mut roles: BTreeSet<Role> = self.role.iter().map(|role| (*role).into()).collect();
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
            .with_hint(
                "leave out `--role auditor`, then run `souverain log auditor add RECIPIENT`",
            ));
        }
        let _lock = lock_names(context, &home)?;
        let mut federation = Federation::load(home.path())?;
        let account = self.hold.account(&home, &invite)?;
        let inherited = self.hold.remove_replaced(account.as_ref(), &mut federation);
        let name = self.name(context, &federation, &invite)?.or(inherited);
        let member = Member {
            roles,
            name,
            invite,
        };
        federation.insert(member.clone())?;
        begin_log_entry(context, &home, &member)?;
        if member.roles.contains(&Role::Auditor) {
            add_auditors(&home, &RecipientSet::parse(&member.invite.recipients)?)?;
        }
        self.hold.apply(context, &home, account, &member)?;
        federation.save(&home)?;
        context.log_entry.record_success()?;
        notify_agent(context, &home)?;
        print_member(context, &home, &member)
    }

    /// Returns the new name of a member, or the name that it has already.
    fn name(
        &self,
        context: &Context,
        federation: &Federation,
        invite: &Invite,
    ) -> Result<Option<Name>, Error> {
        if let Some(name) = &self.name {
            if sharing::groups(&context.open_store_to_read("peer add")?)?.contains_key(name) {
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
pub(super) fn lock_names(context: &Context, home: &Home) -> Result<std::fs::File, Error> {
    context.lock(
        &home.path().join("names.lock"),
        "another command that changes peers or groups",
    )
}

impl RemoveArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let _lock = lock_names(context, &home)?;
        let mut federation = Federation::load(home.path())?;
        let members: Vec<Member> = federation.named(&self.member).cloned().collect();
        if members.is_empty() {
            return Err(Error::failed(format!(
                "{} is not a member of the federation",
                Printable(&self.member)
            ))
            .with_hint("`souverain peer list` lists the members"));
        }
        for member in &members {
            federation.remove(&member.invite.origin());
            begin_log_entry(context, &home, member)?;
            context
                .log_entry
                .add_detail("removed", member.invite.log.name());
            if member.roles.contains(&Role::Auditor) {
                remove_auditors(&home, &RecipientSet::parse(&member.invite.recipients)?)?;
            }
            federation.save(&home)?;
            context.log_entry.record_success()?;
        }
        notify_agent(context, &home)?;
        for member in &members {
            report_remains(context, &home, member)?;
        }
        list(context)
    }
}

/// Says what a removed member still has, with the ids that now replace its name.
fn report_remains(context: &Context, home: &Home, member: &Member) -> Result<(), Error> {
    let Invite {
        peer, recipients, ..
    } = &member.invite;
    let (ui, store) = (&context.ui, context.open_store_to_read("peer remove")?);
    for (root, _) in sharing::shares(&store)?
        .iter()
        .filter(|(_, share)| share.peers.contains(peer))
    {
        ui.warn(format!("the peer can still fetch a snapshot: `souverain share {root} --without {peer}` ends this"))?;
    }
    for (group, _) in sharing::groups(&store)?
        .iter()
        .filter(|(_, peers)| peers.contains(peer))
    {
        ui.warn(format!(
            "the peer is still in a group: `souverain group {group} --remove {peer}` ends this"
        ))?;
    }
    for auditor in tlog::auditors(home)?.iter().flat_map(RecipientSet::strings) {
        if recipients.iter().any(|recipient| recipient == auditor) {
            ui.warn(format!(
                "the peer is still an auditor: `souverain log auditor remove {auditor}` ends this"
            ))?;
        }
    }
    if hold::account_of(home, peer)?.is_some() {
        ui.note(format!(
            "its copies stay in this home: `souverain peer drop {peer}` deletes them"
        ));
    }
    if let Some(name) = &member.name {
        let origin = member.invite.origin();
        ui.note(format!("the name {name} no longer works, also in plans; `souverain log forget {origin}` deletes the copy of its log"));
    }
    Ok(())
}

pub(super) fn begin_log_entry(
    context: &Context,
    home: &Home,
    member: &Member,
) -> Result<(), Error> {
    context.log_entry.begin(home, Action::FEDERATION)?;
    let origin = member.invite.log.name();
    if let Some(Ok(genesis)) = origin.strip_prefix(ORIGIN_PREFIX).map(str::parse) {
        context.log_entry.add_subject(&genesis);
    }
    context.log_entry.add_detail("member", &member.to_string());
    Ok(())
}

fn notify_agent(context: &Context, home: &Home) -> Result<(), Error> {
    if let Some(Err(error)) = Client::connect(home.path()).map(Client::federation_changed) {
        context.ui.warn(format!(
            "the running agent has not applied the change yet: {error}"
        ))?;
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
