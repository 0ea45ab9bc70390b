//! `souverain peer`: manages the federation, whose members follow each other's logs.

use jiff::tz::TimeZone;
use operations::{
    Error,
    peer::{
        self, Peer,
        copies::{self, Held},
    },
    text::{Size, local_time},
};
use serde_json::json;

use crate::{context::Context, output::is_confirmed};

/// Manage the federation: nodes that follow each other's logs
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Print an invite, to pass to `souverain peer add` on another node
    ///
    /// The invite contains the addresses and the peer id of this node, the public keys for its log and its cosignatures, and its
    /// age recipients.
    Invite(peer::InviteOptions),
    /// Follow the log of another node, and let it follow the log of this one
    ///
    /// Two nodes follow each other after each has added the other. A running agent applies the change at once. With --hold,
    /// the agent also keeps encrypted copies of the other node's snapshots: see docs/peers.md. Add a node again to change its quota.
    #[command(after_help = "Example:\n  \
    souverain peer add \"$(souverain --home other peer invite)\" --name lyon --role witness")]
    Add(Box<peer::AddOptions>),
    /// Print the members of the federation, the sizes of their logs here, and their quotas
    List,
    /// Stop following the log of a node, and stop sending this one's log to it
    ///
    /// The copy of its log stays in this home: see `souverain log forget`.
    Remove {
        /// Name or peer id of the node, or the origin of its log
        #[arg(value_name = "PEER|ORIGIN")]
        member: String,
    },
    /// Print the copies that this node holds for others
    Copies {
        /// Name or peer id of their owner [default: all owners]
        #[arg(value_name = "PEER")]
        owner: Option<String>,
    },
    /// Delete copies that this node holds for a peer, even before their minimum time has passed
    ///
    /// The owner may have no other copies. An owner who still has a snapshot sends it again, unless its quota is 0: see
    /// `souverain peer add --hold`.
    Drop(DropArgs),
    /// Accept the releases of a peer again, after it tried to release a copy too early
    ///
    /// Such an attempt suggests that the node of the peer was taken over. Ask its owner first.
    Unfreeze {
        /// Name or peer id of the owner
        #[arg(value_name = "PEER")]
        owner: String,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct DropArgs {
    #[command(flatten)]
    options: copies::DropOptions,
    /// Print what would be deleted, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before deleting; required without a terminal
    #[arg(long)]
    yes: bool,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let list = || peer::list(context, &mut |member| print_member(context, member));
        match self {
            Self::Invite(options) => {
                let invite = peer::invite(context, &options)?;
                context
                    .ui
                    .print_result("invite", &json!({ "invite": invite }), &invite)
            }
            Self::Add(options) => print_member(context, &peer::add(context, &options)?),
            Self::List => list(),
            Self::Remove { member } => peer::remove(context, &member).and_then(|()| list()),
            Self::Copies { owner } => copies::list(context, owner.as_deref(), &mut |copy| {
                print_copy(context, copy)
            }),
            Self::Drop(args) => args.run(context),
            Self::Unfreeze { owner } => {
                let owner = copies::unfreeze(context, &owner)?;
                let text = format!("{owner} can release its copies after their minimum time");
                context
                    .ui
                    .print_result("unfrozen", &json!({ "owner": owner }), text)
            }
        }
    }
}

impl DropArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let planned = copies::prepare_drop(context, &self.options)?;
        for copy in &planned.copies {
            print_copy(context, copy)?;
        }
        let effect = &planned.effect;
        if self.dry_run {
            context
                .ui
                .note(format!("without `--dry-run`, this {effect}"));
            return Ok(());
        }
        if !self.yes && !is_confirmed(&context.ui, effect, "delete") {
            return Err(Error::usage(format!("not confirmed: this {effect}"))
                .with_hint("nothing was changed; pass `--yes` to delete them for good"));
        }
        let dropped = planned.apply()?;
        let text = format!("{} freed", Size(dropped.bytes));
        context.ui.print_result("dropped", &dropped, text)
    }
}

fn print_member(context: &Context, shown: &Peer) -> Result<(), Error> {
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
    context.ui.print_result("member", shown, text)
}

fn print_copy(context: &Context, shown: &Held) -> Result<(), Error> {
    let time = |time| local_time(time, &TimeZone::system());
    let end = match shown.released_from {
        Some(due) => format!("released from {}", time(due)),
        None => format!("kept at least until {}", time(shown.kept_until)),
    };
    let text = format!(
        "{}  {}  since {}  {end}",
        shown.owner,
        shown.cid,
        time(shown.since)
    );
    context.ui.print_result("held_copy", shown, text)
}
