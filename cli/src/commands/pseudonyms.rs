//! `souverain pseudonyms`: lists pseudonym domains, and destroys their keys.

use operations::Error;
use privacy::domain;
use protocol::log::entry::Action;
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
        let names = domain::list(&context.open_store_to_read("list pseudonym domains")?)?;
        match self {
            Self::List => names.iter().try_for_each(|name| {
                context.ui.print_result(
                    "domain",
                    &Domain {
                        domain: name.as_str(),
                    },
                    name,
                )
            }),
            Self::Destroy(args) if names.contains(&args.name) => args.run(context),
            Self::Destroy(args) => Err(Error::failed(format!(
                "this home has no pseudonym domain {}",
                args.name
            ))
            .with_hint("`souverain pseudonyms list` lists the domains")),
        }
    }
}

impl DestroyArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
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
                .with_hint(format!("`--yes` {effect}")));
        }
        let store = context.open_store_and_log("destroy a key", Action::ERASE)?;
        context.log_entry.add_detail("domain", self.name.as_str());
        domain::destroy(&store, &self.name)?;
        context.log_entry.record_printed(context.ui.print_result(
            "destroyed",
            &object,
            format!("destroyed {key}"),
        ))
    }
}
