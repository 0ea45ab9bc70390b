//! `souverain peer copies|drop|unfreeze`: manages the copies that this node holds for others.

use std::collections::BTreeSet;

use cid::Cid;
use holders::holding::{Account, HeldCopy};
use jiff::{Timestamp, tz::TimeZone};
use operations::{
    Error,
    text::{Size, local_time},
};
use protocol::log::entry::{Action, SUBJECTS_MAX};
use serde::Serialize;
use snapshot::clock;
use tlog::Event;

use super::hold::find_account;
use crate::{context::Context, output::is_confirmed};

/// Print the copies that this node holds for others
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// Name or peer id of their owner [default: all owners]
    #[arg(value_name = "PEER")]
    owner: Option<String>,
}

/// Delete copies that this node holds for a peer, even before their minimum time has passed
///
/// The owner may have no other copies. An owner who still has a snapshot sends it again, unless its quota is 0: see
/// `souverain peer add --hold`.
#[derive(Debug, clap::Args)]
pub(crate) struct DropArgs {
    /// Name or peer id of the owner
    #[arg(value_name = "PEER")]
    owner: String,
    /// Snapshots to delete, as printed by `souverain peer copies` [default: all]
    #[arg(value_name = "CID")]
    snapshots: Vec<Cid>,
    /// Print what would be deleted, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before deleting; required without a terminal
    #[arg(long)]
    yes: bool,
}

/// Accept the releases of a peer again, after it tried to release a copy too early
///
/// Such an attempt suggests that the node of the peer was taken over. Ask its owner first.
#[derive(Debug, clap::Args)]
pub(crate) struct UnfreezeArgs {
    /// Name or peer id of the owner
    #[arg(value_name = "PEER")]
    owner: String,
}

#[derive(Serialize)]
struct JsonCopy {
    owner: String,
    cid: String,
    since: Timestamp,
    kept_until: Timestamp,
    released_from: Option<Timestamp>,
}

#[derive(Serialize)]
struct JsonDropped {
    snapshots: usize,
    bytes: u64,
}

#[derive(Serialize)]
struct JsonUnfrozen {
    owner: String,
}

impl ListArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let accounts = match &self.owner {
            Some(owner) => vec![find_account(&home, owner)?],
            None => Account::list(home.path())?,
        };
        let mut is_empty = true;
        for account in &accounts {
            for copy in account.ledger()?.copies {
                is_empty = false;
                print_copy(context, account, &copy)?;
            }
        }
        if is_empty {
            context.note("no copies are held");
        }
        Ok(())
    }
}

impl DropArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let account = find_account(&home, &self.owner)?;
        let (ledger, owner) = (account.ledger()?, account.label());
        if let Some(root) = self
            .snapshots
            .iter()
            .find(|root| ledger.find(root).is_none())
        {
            return Err(
                Error::failed(format!("this node does not hold {root} for {owner}"))
                    .with_hint(format!("`souverain peer copies {owner}` lists the copies")),
            );
        }
        let mut copies = ledger.copies;
        copies.retain(|copy| self.snapshots.is_empty() || self.snapshots.contains(&copy.root));
        for copy in &copies {
            print_copy(context, &account, copy)?;
        }
        let early = copies.iter().filter(|copy| copy.kept_until > clock::now());
        let effect = format!(
            "deletes {} of the copies of {owner}, {} of them before their minimum time",
            copies.len(),
            early.count()
        );
        if self.dry_run {
            context.note(format!("without `--dry-run`, this {effect}"));
            return Ok(());
        }
        if !self.yes && !is_confirmed(&context.ui, &effect, "delete") {
            return Err(Error::usage(format!("not confirmed: this {effect}"))
                .with_hint("nothing was changed; pass `--yes` to delete them for good"));
        }
        let roots: Vec<Cid> = copies.iter().map(|copy| copy.root).collect();
        let record = || {
            roots.chunks(SUBJECTS_MAX).try_for_each(|roots| {
                let event = Event {
                    subject: roots.to_vec(),
                    details: vec![("owner", account.terms.owner.peer.to_string())],
                    ..Event::success(Action::HOLD_RELEASE)
                };
                context.caller(&home).record(event).map(drop)
            })
        };
        // The entries come first, unless there is no room for them: no copy may vanish without a trace.
        let is_recorded = match record() {
            Err(_) if account.is_disk_full() => false,
            recorded => recorded.map(|()| true)?,
        };
        let dropped = JsonDropped {
            snapshots: roots.len(),
            bytes: account.drop_copies(&BTreeSet::from_iter(roots.clone()), &context.progress)?,
        };
        if !is_recorded {
            record()?;
        }
        let text = format!("{} freed", Size(dropped.bytes));
        context.ui.print_result("dropped", &dropped, text)
    }
}

impl UnfreezeArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let account = find_account(&home, &self.owner)?;
        let owner = account.label();
        if account.ledger()?.attempt.is_some() {
            let peer = account.terms.owner.peer.to_string();
            context.log_entry.begin(&home, Action::CONFIG)?;
            context.log_entry.add_detail("unfrozen", &peer);
            account.unfreeze()?;
            context.log_entry.record_success()?;
        }
        let text = format!("{owner} can release its copies after their minimum time");
        context
            .ui
            .print_result("unfrozen", &JsonUnfrozen { owner }, text)
    }
}

fn print_copy(context: &Context, account: &Account, copy: &HeldCopy) -> Result<(), Error> {
    let shown = JsonCopy {
        owner: account.label(),
        cid: copy.root.to_string(),
        since: copy.since,
        kept_until: copy.kept_until,
        released_from: copy.released_from(),
    };
    let time = |time| local_time(time, &TimeZone::system());
    let end = match shown.released_from {
        Some(due) => format!("released from {}", time(due)),
        None => format!("kept at least until {}", time(copy.kept_until)),
    };
    let text = format!(
        "{}  {}  since {}  {end}",
        shown.owner,
        shown.cid,
        time(copy.since)
    );
    context.ui.print_result("held_copy", &shown, text)
}
