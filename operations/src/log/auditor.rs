//! `souverain log auditor`: manages who can decrypt the details of log entries.

use operations::Error;
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{home::Home, keys::RecipientSet};
use tlog::{auditors, set_auditors};

use crate::context::Context;

/// Manage auditors, who can decrypt the details of future log entries
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    List(ListArgs),
    /// Add auditors, who can decrypt the details of future log entries
    ///
    /// The details of earlier entries stay unreadable to them.
    Add(ChangeArgs),
    /// Remove auditors
    ///
    /// They can still decrypt the details of earlier entries.
    Remove(ChangeArgs),
}

/// Print the auditors, one per line
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {}

#[derive(Debug, clap::Args)]
pub(crate) struct ChangeArgs {
    /// Auditor to add or remove: age1…, the name of a peer, an SSH public key, a recipient of an age plugin, or a file with recipients
    #[arg(value_name = "RECIPIENT", required = true)]
    recipients: Vec<String>,
}

#[derive(Serialize)]
struct Auditor<'a> {
    recipient: &'a str,
}

impl Command {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::List(ListArgs {}) => print(context),
            Self::Add(args) => args.change(context, add_auditors),
            Self::Remove(args) => args.change(context, remove_auditors),
        }
    }
}

impl ChangeArgs {
    fn change(
        &self,
        context: &Context,
        change: impl FnOnce(&Home, &RecipientSet) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let home = context.open_home()?;
        let recipients = context.recipients(&self.recipients)?;
        context.log_entry.begin(&home, Action::AUDITOR)?;
        for recipient in recipients.strings() {
            context.log_entry.add_detail("recipient", recipient);
        }
        change(&home, &recipients)?;
        context.log_entry.record_success()?;
        print(context)
    }
}

/// Encrypts the details of future entries also to these recipients.
pub(in crate::commands) fn add_auditors(home: &Home, added: &RecipientSet) -> Result<(), Error> {
    let all = match auditors(home)? {
        Some(current) => current.union(added)?,
        None => added.clone(),
    };
    Ok(set_auditors(home, Some(&all))?)
}

/// Stops encrypting the details of future entries to these recipients.
pub(in crate::commands) fn remove_auditors(
    home: &Home,
    removed: &RecipientSet,
) -> Result<(), Error> {
    let current = auditors(home)?;
    let removed: Vec<&str> = removed.strings().collect();
    let remaining = current.iter().flat_map(RecipientSet::strings);
    let remaining: Vec<&str> = remaining
        .filter(|recipient| !removed.contains(recipient))
        .collect();
    let remaining = match remaining.as_slice() {
        [] => None,
        remaining => Some(RecipientSet::parse(remaining)?),
    };
    Ok(set_auditors(home, remaining.as_ref())?)
}

fn print(context: &Context) -> Result<(), Error> {
    let home = context.open_home()?;
    let Some(auditors) = auditors(&home)? else {
        context.note("there are no auditors: only the owner can decrypt details");
        return Ok(());
    };
    for recipient in auditors.strings() {
        context
            .ui
            .print_result("auditor", &Auditor { recipient }, context.label(recipient))?;
    }
    Ok(())
}
