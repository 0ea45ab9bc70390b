//! `souverain log key` and `log auditor`: change who can sign log entries, and who can decrypt their details.

use operations::{
    Error,
    log::{auditor, key},
};
use serde::Serialize;

use crate::context::Context;

/// Replace the key of the log, also if it was lost or stolen
#[derive(Debug, clap::Subcommand)]
pub(crate) enum KeyCommand {
    /// Replace the key of the log
    ///
    /// The old key can no longer sign for the log, and its secret half is deleted from the home. The log keeps its name, and
    /// can still be verified with its earlier public keys.
    Rotate {
        /// Replace the key of the server's log of rounds
        #[arg(long)]
        all_tenants: bool,
    },
    /// Replace a lost or stolen key of the log, with the recovery key
    ///
    /// The entries from --from on stay in the log, but are revoked. This also creates a new recovery key: move it offline.
    Recover(key::RecoverOptions),
}

/// Manage auditors, who can decrypt the details of future log entries
#[derive(Debug, clap::Subcommand)]
pub(crate) enum AuditorCommand {
    /// Print the auditors, one per line
    List {
        /// Print the nodes that may fetch the leaves of all tenants
        #[arg(long)]
        all_tenants: bool,
    },
    /// Add auditors, who can decrypt the details of future log entries
    ///
    /// The details of earlier entries stay unreadable to them.
    Add(ChangeArgs),
    /// Remove auditors
    ///
    /// Removed auditors can still decrypt the details of earlier entries.
    Remove(ChangeArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct ChangeArgs {
    /// Auditor to add or remove: age1…, the name of a peer, an SSH public key, a recipient of an age plugin, or a file with recipients
    #[arg(value_name = "RECIPIENT", required = true)]
    recipients: Vec<String>,
    /// Change the nodes that may fetch the leaves of all tenants from this server; then RECIPIENT is a peer id
    #[arg(long)]
    all_tenants: bool,
}

#[derive(Serialize)]
struct Auditor<'a> {
    recipient: &'a str,
}

impl KeyCommand {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let print = |key: key::NewKey| context.ui.print_result("key", &key, &key.vkey);
        match self {
            Self::Rotate { all_tenants: true } => print(key::rotate_for_rounds(context)?),
            Self::Rotate { all_tenants: false } => print(key::rotate(context)?),
            Self::Recover(options) => {
                let (key, recovery_key) = key::recover(context, &options)?;
                print(key)?;
                context.note(format!(
                    "the new recovery key is {}: move it offline",
                    recovery_key.display()
                ));
                Ok(())
            }
        }
    }
}

impl AuditorCommand {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::List { all_tenants: true } => return print_nodes(context),
            Self::Add(args) if args.all_tenants => {
                auditor::add_nodes(context, &args.recipients)?;
                return print_nodes(context);
            }
            Self::Remove(args) if args.all_tenants => {
                auditor::remove_nodes(context, &args.recipients)?;
                return print_nodes(context);
            }
            Self::List { .. } => {}
            Self::Add(args) => auditor::add(context, &args.recipients)?,
            Self::Remove(args) => auditor::remove(context, &args.recipients)?,
        }
        let auditors = auditor::list(context)?;
        if auditors.is_empty() {
            context.note("there are no auditors: only the owner can decrypt details");
        }
        auditors.iter().try_for_each(|recipient| {
            let text = context.label(recipient);
            context
                .ui
                .print_result("auditor", &Auditor { recipient }, text)
        })
    }
}

fn print_nodes(context: &Context) -> Result<(), Error> {
    let nodes = auditor::list_nodes(context)?;
    if nodes.is_empty() {
        context.note("no node may fetch the leaves of all tenants");
    }
    nodes.iter().try_for_each(|peer| {
        context.ui.print_result(
            "auditor_node",
            &serde_json::json!({ "peer": peer }),
            context.label(peer),
        )
    })
}
