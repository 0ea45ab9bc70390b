//! `souverain init`: creates a home.

use operations::{Error, init, shared_state};
use serde::Serialize;

use crate::context::Context;

/// Create a home: a node key, an age identity and an empty store
///
/// Prints the peer id of the node, the age recipient that exports are encrypted to, and the public key of the log. Only the
/// identity can decrypt your snapshots: keep a copy of `identity.txt` offline. With --recipient-only, the home gets no
/// identity: it can export, but not decrypt.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain init\n  \
    souverain init --recipient-only --to age1… --to ~/.ssh/id_ed25519.pub")]
pub(crate) struct Args {
    #[command(flatten)]
    options: init::Options,
}

#[derive(Serialize)]
struct JsonHome {
    home: String,
    peer: String,
    recipients: Vec<String>,
    log: String,
    identity: Option<String>,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let report = init::run(context, &self.options)?;
        let created = JsonHome {
            home: report.home.display().to_string(),
            peer: report.peer,
            recipients: report.recipients,
            log: report.log,
            identity: report.identity.map(|path| path.display().to_string()),
        };
        let mut lines = vec![format!("peer: {}", created.peer)];
        lines.extend(
            created
                .recipients
                .iter()
                .map(|line| format!("recipient: {line}")),
        );
        lines.push(format!("log: {}", created.log));
        context
            .ui
            .print_result("init", &created, lines.join("\n"))?;
        match created.identity {
            Some(path) => context.note(format!(
                "Your identity is in {path}.\nNothing else can decrypt your snapshots: keep \
                 a copy of it offline, on paper or a USB stick."
            )),
            None => context.note(
                "This node has no identity: it can export to the recipients above, but not decrypt.",
            ),
        }
        context.note(format!(
            "The recovery key of your log is {}: move it offline too.",
            report.log_recovery_key.display()
        ));
        if shared_state::is_used() {
            context.note("`souverain home file PATH` prints a file of the shared state, and `--remove` deletes it.");
        }
        Ok(())
    }
}
