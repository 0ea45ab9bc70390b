//! `souverain recipients`: manages who can decrypt a snapshot.

mod all;

use cid::Cid;
use operations::{
    Error,
    input::{KeyOptions, SnapshotRef},
    text::Printable,
};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{
    access::{self, RecipientsError},
    isolation,
    keys::{Identities, RecipientSet, keyring::Change},
};
use store::Store;

use crate::context::Context;

/// List or change who can decrypt a snapshot
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    List(ListArgs),
    /// Let more recipients decrypt a snapshot, and print the new CID
    ///
    /// This writes only a few KiB, whatever the size of the snapshot. But the new recipients can also read earlier snapshots
    /// that share its keys, and data that was deleted from the sources before the export. `--isolate` prevents this.
    Add(AddArgs),
    /// Remove recipients of a snapshot, and print the new CID
    ///
    /// Removed recipients can still decrypt the snapshot with its old CID, if they kept it. Later exports use new keys, which
    /// they do not get.
    Remove(ChangeArgs),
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

#[derive(Debug, clap::Args)]
pub(crate) struct AddArgs {
    #[command(flatten)]
    change: ChangeArgs,
    /// Write a full copy with new keys, so that the new recipients can read this snapshot and nothing else
    #[arg(long, conflicts_with = "all")]
    isolate: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ChangeArgs {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID", required_unless_present = "all")]
    snapshot: Option<SnapshotRef>,
    /// Recipient: age1…, the name of a peer, an SSH public key, a recipient of an age plugin, or a file with recipients
    #[arg(value_name = "RECIPIENT", required_unless_present = "all")]
    recipients: Vec<String>,
    /// Change all snapshots that this home exported; the changed ones replace the old ones in the list
    #[arg(long, value_name = "RECIPIENT", num_args = 1.., conflicts_with_all = ["snapshot", "recipients"])]
    all: Vec<String>,
    #[command(flatten)]
    keys: KeyOptions,
}

#[derive(Serialize)]
struct Recipient<'a> {
    recipient: Option<&'a str>,
    kind: Option<&'a str>,
}

#[derive(Serialize)]
struct Changed {
    cid: String,
    before: String,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::List(args) => args.run(context),
            Self::Add(args) => args.run(context),
            Self::Remove(args) => args.run(
                context,
                Action::RECIPIENTS_REMOVE,
                |store, root, identities, gone| {
                    access::change(store, root, identities, &Change::Remove(gone))
                },
            ),
        }
    }
}

impl ListArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let store = context.open_store_to_read("recipients list")?;
        let root = self.snapshot.resolve(&store)?;
        let found = access::list(&store, &root)?;
        let known = found.known.filter(|known| !known.is_empty());
        let (known, kinds) = match known {
            Some(known) => (known, Vec::new()),
            None => (Vec::new(), found.stanzas),
        };
        for recipient in &known {
            let object = Recipient {
                recipient: Some(recipient),
                kind: None,
            };
            context
                .ui
                .print_result("recipient", &object, context.label(recipient))?;
        }
        for kind in &kinds {
            let object = Recipient {
                recipient: None,
                kind: Some(kind),
            };
            let text = match kind.as_str() {
                "scrypt" => "a passphrase".to_owned(),
                kind => format!("a key of type {}", Printable(kind)),
            };
            context.ui.print_result("recipient", &object, text)?;
        }
        Ok(())
    }
}

impl AddArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let action = Action::RECIPIENTS_ADD;
        if self.isolate {
            return self
                .change
                .run(context, action, |store, root, identities, more| {
                    let _bar = context.step("copying");
                    let _held = store.hold(root);
                    let change = Change::Add(more);
                    isolation::copy(store, root, identities, &change, &context.progress)
                });
        }
        self.change
            .run(context, action, |store, root, identities, more| {
                access::change(store, root, identities, &Change::Add(more))
            })?;
        context.ui.warn(
            "the new recipients can also read data that was deleted before the export, and earlier snapshots that share its \
             keys; to give access to this snapshot only, add them with `--isolate`, and pass on that CID instead",
        )
    }
}

impl ChangeArgs {
    fn run(
        self,
        context: &Context,
        action: Action,
        change: impl FnOnce(&Store, &Cid, &Identities, RecipientSet) -> Result<Cid, RecipientsError>,
    ) -> Result<(), Error> {
        let Some(snapshot) = &self.snapshot else {
            return all::change(context, &action, &self.all, &self.keys);
        };
        let set = context
            .recipients(&self.recipients)?
            .with_prompt(context.reporter.prompt());
        let home = context.open_home()?;
        context.log_entry.begin(&home, action)?;
        for recipient in set.strings() {
            context.log_entry.add_detail("recipient", recipient);
        }
        let identities = self.keys.load(Some(&home), &context.reporter)?;
        let store = context.open_store_to_write("recipients")?;
        let root = snapshot.resolve(&store)?;
        context.log_entry.add_subject(&root);
        let new_root = change(&store, &root, &identities, set)?;
        context.log_entry.add_subject(&new_root);
        let changed = Changed {
            cid: new_root.to_string(),
            before: root.to_string(),
        };
        let printed = context.ui.print_result("snapshot", &changed, new_root);
        context.log_entry.record_printed(printed)
    }
}
