//! `souverain pseudonyms`: lists pseudonym domains, and destroys their keys.

use operations::{Error, ErrorCode, pseudonyms};
use serde::Serialize;
use snapshot::name::Name;

use crate::{context::Context, output::is_confirmed};

/// List the pseudonym domains of `souverain anonymize`, or destroy the key of one
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// List the pseudonym domains whose keys are in this home
    #[command(after_help = "Example:\n  souverain pseudonyms list")]
    List,
    Destroy(DestroyArgs),
}

/// Destroy the key of a pseudonym domain, and record this in the log
///
/// Without the key, nobody can compute the pseudonym of a value again. Existing copies stay readable, and later ones get
/// unrelated pseudonyms. Backups of the home, and commands that are already running, still have the key.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  souverain pseudonyms destroy staging")]
pub(crate) struct DestroyArgs {
    /// Name of the domain
    #[arg(value_name = "DOMAIN")]
    name: Name,
    /// Print what would be destroyed, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Destroy the key without asking
    #[arg(long, short = 'y')]
    yes: bool,
}

#[derive(Serialize)]
struct Domain<'a> {
    domain: &'a str,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::List => pseudonyms::list(context)?.iter().try_for_each(|name| {
                let domain = name.as_str();
                context.ui.print_result("domain", &Domain { domain }, name)
            }),
            Self::Destroy(args) => args.run(context),
        }
    }
}

impl DestroyArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let planned = pseudonyms::prepare_destruction(context, &self.name)?;
        let (object, key) = (
            Domain {
                domain: self.name.as_str(),
            },
            format!("the key of the pseudonym domain {}", self.name),
        );
        if self.dry_run {
            return context.ui.print_result(
                "would_destroy",
                &object,
                format!("would destroy {key}"),
            );
        }
        let effect = format!("destroys {key}, so that later copies get other pseudonyms");
        if !self.yes && !is_confirmed(&context.ui, &effect, "destroy") {
            return Err(Error::failed("not confirmed; nothing was destroyed")
                .with_code(ErrorCode::NotConfirmed)
                .with_hint(format!("`--yes` {effect}")));
        }
        planned.apply(|| {
            context
                .ui
                .print_result("destroyed", &object, format!("destroyed {key}"))
        })
    }
}
