//! Creates a home: a node key, an age identity, an empty store and a log.

use std::path::PathBuf;

use snapshot::home::{self, Home, InitOptions};
use store::Store;
use tlog::{OwnLog, now_ms};

use crate::{Error, Session, shared_state};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Create no identity, and encrypt exports only to the recipients of --to
    #[arg(long, requires = "to")]
    pub recipient_only: bool,
    /// Encrypt exports to this recipient: age1…, an SSH public key, a recipient of an age plugin, or a file with recipients; can be repeated
    #[arg(long, value_name = "RECIPIENT", requires = "recipient_only")]
    pub to: Vec<String>,
    /// Create post-quantum keys (MLKEM768-X25519), which need `age` 1.3 or later to restore without this program
    #[arg(long)]
    pub post_quantum: bool,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Report {
    pub home: PathBuf,
    /// Peer id of the node.
    pub peer: String,
    /// Recipients that exports are encrypted to.
    pub recipients: Vec<String>,
    /// Public key of the log.
    pub log: String,
    /// File with the only key that decrypts the snapshots, unless the home got none. Keep a copy of it offline.
    pub identity: Option<PathBuf>,
    /// File with the recovery key of the log. Move it offline.
    pub log_recovery_key: PathBuf,
}

/// Creates the home of the session, in a new or empty directory.
pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    if options.recipient_only == options.to.is_empty() {
        return Err(Error::usage(
            "`--recipient-only` and `--to` need each other",
        ));
    }
    let options = InitOptions {
        recipients_only: options.to.clone(),
        post_quantum: options.post_quantum,
    };
    let path = std::path::absolute(session.home()?)?;
    // Whoever does this has usually forgotten `--home`, and would get a second identity.
    if let Some(outer) = path.ancestors().skip(1).find(|path| home::is_home(path)) {
        let (path, outer) = (path.display(), outer.display());
        return Err(
            Error::failed(format!("{path} would be inside the home {outer}")).with_hint(format!(
                "use that home with `--home {outer}`, or choose a directory outside of it"
            )),
        );
    }
    let _lease = shared_state::lease_for_creation(&path)?;
    let home = Home::init(&session.home()?, &options)?;
    drop(Store::open(home.path(), "init")?);
    let recipients = home.default_recipients()?;
    let log = OwnLog::new(&home, session.id.into_bytes()).record(now_ms(), &[])?;
    Ok(Report {
        home: home.path().to_owned(),
        peer: home.peer_id().to_string(),
        recipients: recipients.strings().map(str::to_owned).collect(),
        log: log.vkey.to_string(),
        identity: home.identity_path(),
        log_recovery_key: home.log_recovery_path(1),
    })
}
