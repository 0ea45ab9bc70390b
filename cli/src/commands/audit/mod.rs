//! `souverain audit`: checks where the data is, who can read it, and whether it can be restored.

mod print;
mod state;

use cid::Cid;
use operations::{
    Error,
    audit::{
        self, Event, Options, backup, place,
        state::{DeletedOptions, deleted},
    },
    text::Printable,
};

use crate::context::Context;

/// Check where the data is, who can read it, and whether it can be restored
///
/// Each check ends as pass, fail, stated (by a person), not checked, or not applicable. The audit needs no identity, and changes
/// nothing: it only adds a log entry, and keeps its results beside it. It reads places.toml and audit.toml in the home, which
/// docs/audit.md describes. The exit code is 1 if a check fails.
#[derive(Debug, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:\n  \
    souverain audit --html audit.html --oscal audit.json\n  \
    souverain audit place home --operator 'Our own rack' --country FR --controlled-from FR\n  \
    souverain audit state"
)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Print an earlier audit again, or write its files
    ///
    /// This checks nothing, and adds no log entry. The exit code is 0 even if a check failed.
    Show {
        /// Digest of the audit, as its report or its log entry names it [default: that of the last audit]
        #[arg(value_name = "DIGEST")]
        digest: Option<Cid>,
        #[command(flatten)]
        options: Options,
    },
    /// Declare the operator and the country of a holder, in places.toml
    ///
    /// A holder is `home`, the name or id of a peer, the URL of a gateway or Kubo node, the name of a pinning service, or the absolute
    /// path of a directory with CAR files. An existing place with this name is updated. To remove a place, or to change the allowed
    /// countries, edit the file.
    Place(place::Options),
    State(state::AnswerArgs),
    /// State that a holder has deleted its copies
    ///
    /// This deletes nothing. Later audits leave out the copies that the holder got until now, and show your statement instead. A peer
    /// that can still fetch a snapshot remains a holder.
    Deleted(DeletedOptions),
    /// Test a copy of the identity, and record the test in the log
    ///
    /// The copy must be outside the home, and must decrypt the exports of this home. It can be encrypted with a passphrase. If the home
    /// has an identity, the copy must contain all its keys.
    Backup(backup::Options),
    /// Print the public key that signs the results, as PEM for other verifiers
    Key,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        match self.command {
            None => run(context, self.options),
            Some(Command::Show { digest, options }) => {
                let audit = audit::show(context, &options, digest.as_ref())?;
                print::audit(context, &audit, options.language.get())
            }
            Some(Command::Place(options)) => place::run(context, &options, &mut |place| {
                let not = if place.allowed { "" } else { "not " };
                let text = format!(
                    "{} is {}: {not}allowed",
                    Printable(&place.name),
                    place.facts
                );
                ui.print_result("place", place, text)
            }),
            Some(Command::State(args)) => args.run(context),
            Some(Command::Deleted(options)) => state::print(context, &deleted(context, &options)?),
            Some(Command::Backup(options)) => {
                let tested = backup::run(context, &options)?;
                let (file, recipients) = (options.file.display(), tested.recipients.join(", "));
                let text = format!("{file} decrypts exports to {recipients}");
                ui.print_result("identity_backup", &tested, text)
            }
            Some(Command::Key) => {
                let key = audit::key(context)?;
                ui.print_result("audit_key", &key, &key.pem)
            }
        }
    }
}

pub(super) fn run(context: &Context, mut options: Options) -> Result<(), Error> {
    options.is_default_home = context.is_default_home();
    let language = options.language.get();
    audit::run(context, &options, &mut |event| match event {
        Event::Recorded(audit) => print::audit(context, audit, language),
        Event::Unrecorded(report) => print::findings(context, report, language),
        _ => Ok(()),
    })
}
