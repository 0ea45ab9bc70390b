//! `souverain recipients`: manages who can decrypt a snapshot.

use operations::{
    Error,
    input::SnapshotRef,
    recipients::{self, AddOptions, ChangeOptions, Event},
    text::Printable,
};

use super::forget;
use crate::context::Context;

/// List or change who can decrypt a snapshot
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    List(ListArgs),
    /// Let more recipients decrypt a snapshot, and print the new CID
    ///
    /// This writes a copy with keys of its own, so the new recipients can read nothing else. The copy of a delivery lacks erased
    /// persons.
    ///
    /// `--all` is for a further key of your own. It writes only a few KiB for each snapshot, and gives access to all their data.
    Add(AddOptions),
    /// Remove recipients of a snapshot, and print the new CID
    ///
    /// Removed recipients can still decrypt the snapshot with its old CID, if they kept it. Later exports use new keys, which
    /// they do not get.
    Remove(ChangeOptions),
}

/// List the recipients of a snapshot
///
/// If another home exported the snapshot, prints only the types of the recipients.
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let mut print = |event: Event<'_>| match event {
            Event::Changed(changed) => context.ui.print_result("snapshot", &changed, changed.cid),
            Event::Forget(event) => forget::print(context, event),
            _ => Ok(()),
        };
        match self {
            Self::List(args) => args.run(context),
            Self::Add(options) => recipients::add(context, &options, &mut print),
            Self::Remove(options) => recipients::remove(context, &options, &mut print),
        }
    }
}

impl ListArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        for found in recipients::list(context, &self.snapshot)? {
            let text = match (&found.recipient, found.kind.as_deref().unwrap_or_default()) {
                (Some(recipient), _) => context.label(recipient),
                (None, "scrypt") => "a passphrase".to_owned(),
                (None, kind) => format!("a key of type {}", Printable(kind)),
            };
            context.ui.print_result("recipient", &found, text)?;
        }
        Ok(())
    }
}
