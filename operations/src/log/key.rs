//! `souverain log key`: replaces the key of the log.

use std::path::PathBuf;

use operations::{Error, input::secrets};
use serde::Serialize;
use tlog::{OwnLog, Recorded, now_ms};

use crate::context::Context;

/// Replace the key of the log, also if it was lost or stolen
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Rotate(RotateArgs),
    Recover(RecoverArgs),
}

/// Replace the key of the log
///
/// The old key can no longer sign for the log, and its secret half is deleted from the home. The log keeps its name, and
/// can still be verified with its earlier public keys.
#[derive(Debug, clap::Args)]
pub(crate) struct RotateArgs {}

/// Replace a lost or stolen key of the log, with the recovery key
///
/// The entries from --from on stay in the log, but are revoked. This also creates a new recovery key: move it offline.
#[derive(Debug, clap::Args)]
pub(crate) struct RecoverArgs {
    /// Revoke all entries from this number on; pass the number of the next entry to revoke none
    #[arg(long, value_name = "N")]
    from: u64,
    /// Use the recovery key in this file [default: the latest log-recovery-N.key in the home]
    #[arg(long, value_name = "FILE")]
    recovery_file: Option<PathBuf>,
}

#[derive(Serialize)]
struct JsonKey {
    vkey: String,
    seq: u64,
}

impl Command {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        tlog::confirm_log(&home)?;
        let log = OwnLog::new(&home, context.id.into_bytes());
        match self {
            Self::Rotate(RotateArgs {}) => {
                let recorded = log.rotate(now_ms())?;
                context.log_entry.submit(&home);
                print_key(context, &recorded)
            }
            Self::Recover(args) => {
                let file = args.recovery_file.as_deref();
                file.map(|file| secrets::require_file("--recovery-file", file))
                    .transpose()?;
                let recorded = log.recover_key(now_ms(), args.from, file)?;
                context.log_entry.submit(&home);
                print_key(context, &recorded)?;
                let recovery_key = home.log_recovery_path(recorded.epoch);
                context.note(format!(
                    "the new recovery key is {}: move it offline",
                    recovery_key.display()
                ));
                Ok(())
            }
        }
    }
}

fn print_key(context: &Context, recorded: &Recorded) -> Result<(), Error> {
    let key = JsonKey {
        vkey: recorded.vkey.to_string(),
        seq: recorded.first,
    };
    context.ui.print_result("key", &key, &key.vkey)
}
