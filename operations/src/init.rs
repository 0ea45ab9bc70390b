//! `souverain init`: creates a home.

use operations::Error;
use serde::Serialize;
use snapshot::home::{self, Home, InitOptions};
use store::Store;
use tlog::{OwnLog, now_ms};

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
    /// Create no identity, and encrypt exports only to the recipients of --to
    #[arg(long, requires = "to")]
    recipient_only: bool,
    /// Encrypt exports to this recipient: age1…, an SSH public key, a recipient of an age plugin, or a file with recipients; can be repeated
    #[arg(long, value_name = "RECIPIENT", requires = "recipient_only")]
    to: Vec<String>,
    /// Create post-quantum keys (MLKEM768-X25519), which need `age` 1.3 or later to restore without this program
    #[arg(long)]
    post_quantum: bool,
}

#[derive(Serialize)]
struct JsonHome<'a> {
    home: &'a str,
    peer: &'a str,
    recipients: &'a [&'a str],
    log: &'a str,
    identity: Option<&'a str>,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let options = InitOptions {
            recipients_only: self.to,
            post_quantum: self.post_quantum,
        };
        let path = std::path::absolute(context.home()?)?;
        // Whoever does this has usually forgotten `--home`, and would get a second identity.
        if let Some(outer) = path.ancestors().skip(1).find(|path| home::is_home(path)) {
            let (path, outer) = (path.display(), outer.display());
            return Err(
                Error::failed(format!("{path} would be inside the home {outer}")).with_hint(
                    format!(
                        "use that home with `--home {outer}`, or choose a directory outside of it"
                    ),
                ),
            );
        }
        let home = Home::init(&context.home()?, &options)?;
        drop(Store::open(home.path(), "init")?);
        let recipients = home.default_recipients()?;
        let recipients: Vec<&str> = recipients.strings().collect();
        let peer = home.peer_id().to_string();
        let log = OwnLog::new(&home, context.id.into_bytes()).record(now_ms(), &[])?;
        let log = log.vkey.to_string();
        let identity = home.identity_path().map(|path| path.display().to_string());
        let created = JsonHome {
            home: &home.path().display().to_string(),
            peer: &peer,
            recipients: &recipients,
            log: &log,
            identity: identity.as_deref(),
        };
        let mut lines = vec![format!("peer: {peer}")];
        lines.extend(recipients.iter().map(|line| format!("recipient: {line}")));
        lines.push(format!("log: {log}"));
        context
            .ui
            .print_result("init", &created, lines.join("\n"))?;
        match identity {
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
            home.log_recovery_path(1).display()
        ));
        Ok(())
    }
}
