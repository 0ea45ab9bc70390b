//! The commands, one module each. Only this module knows all of them.

mod agent;
mod anonymize;
mod audit;
mod car;
mod completions;
mod copy;
mod diff;
mod drill;
mod dump;
mod each_tenant;
mod erased_keys;
mod export;
mod find;
mod forget;
mod get;
mod group;
mod home;
mod home_file;
mod import;
mod import_conversion;
mod init;
mod job;
mod list;
mod log;
mod ls;
mod man;
mod migrate;
mod mount;

mod peer;
mod pin;
mod plan;
mod prune;
mod pseudonyms;
mod pull;
mod put_back;
mod quickstart;
mod reader;
mod recipients;
mod recover;
mod run;
mod serve;
mod share;
mod show;
mod state_use;
mod stats;
mod status;
mod subject;
mod subscribe;
mod sync;
mod systems;
mod verify;

use clap::{CommandFactory, Parser, Subcommand};
use operations::Error;

pub(crate) use self::{state_use::state_use, systems::require_command};
use crate::context::{Context, GlobalOptions};

/// Deliver to each tenant of a service its own data: encrypted, verifiable and portable.
///
/// The operator makes one plan and invites the tenants. Each tenant subscribes, and keeps its deliveries on its own node. A
/// signed log shows whether every delivery was made.
///
/// A delivery is a snapshot, which you can also make of any database or folder. Anyone can copy and verify a snapshot. Only
/// key holders can read it, with this program or with just `sh`, `age` and `zstd`.
#[derive(Debug, Parser)]
#[command(
    name = "souverain",
    version,
    max_term_width = 100,
    after_help = "Exit codes: 0 success, 1 failure, 2 invalid command line, 3 verification failed, 4 incomplete, 255 a bug.\n\
                  Start with `souverain quickstart`: a demo with sample data."
)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) global: GlobalOptions,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Init(init::Args),
    Export(Box<export::Args>),
    Anonymize(anonymize::Args),
    #[command(subcommand)]
    Pseudonyms(pseudonyms::Command),
    #[command(subcommand)]
    Subject(subject::Command),
    Run(run::Args),
    #[command(subcommand)]
    Plan(plan::Command),
    Status(status::Args),
    Subscribe(subscribe::Args),
    Sync(sync::Args),
    Copy(Box<copy::Args>),
    List(list::Args),
    Show(show::Args),
    Ls(ls::Args),
    Find(find::Args),
    Dump(dump::Args),
    Mount(Box<mount::Args>),
    Diff(diff::Args),
    Reader(reader::Args),
    Get(get::Args),
    Verify(verify::Args),
    Import(Box<import::Args>),
    Recover(Box<recover::Args>),
    #[command(subcommand)]
    Car(car::Command),
    #[command(subcommand)]
    Recipients(recipients::Command),
    Pull(pull::Args),
    Migrate(migrate::Args),
    Audit(audit::Args),
    Drill(Box<drill::Args>),
    Forget(forget::Args),
    Prune(prune::Args),
    Stats(stats::Args),
    #[command(subcommand)]
    Home(home::Command),
    Share(share::Args),
    Group(group::Args),
    #[command(subcommand)]
    Peer(peer::Command),
    #[command(subcommand)]
    Pin(pin::Command),
    #[command(subcommand)]
    Log(log::Command),
    #[command(subcommand)]
    Agent(agent::Command),
    Serve(Box<serve::Args>),
    #[command(subcommand)]
    Tenant(serve::tenant::Command),
    #[command(subcommand)]
    Token(serve::token::Command),
    #[command(subcommand)]
    Alert(serve::alert::Command),
    /// Run a job of `souverain serve`, with its options as JSON on standard input
    #[command(hide = true)]
    Job,
    Quickstart(quickstart::Args),
    Completions(completions::Args),
    Man(man::Args),
}

impl Command {
    /// Returns true if the next run can continue an interrupted one.
    pub(crate) fn is_resumable(&self) -> bool {
        match self {
            Self::Export(args) => args.options.is_resumable(),
            Self::Car(command) => matches!(command, car::Command::Import(_)),
            Self::Pin(command) => command.is_resumable(),
            Self::Copy(_) | Self::Pull(_) | Self::Recover(_) | Self::Run(_) | Self::Sync(_) => true,
            _ => false,
        }
    }

    pub(crate) fn is_server(&self) -> bool {
        matches!(self, Self::Serve(_))
    }

    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        // A run and a server send the state themselves.
        let can_change_server = matches!(
            self,
            Self::Tenant(_)
                | Self::Token(_)
                | Self::Plan(_)
                | Self::Subject(_)
                | Self::Copy(_)
                | Self::Log(_)
                | Self::Peer(_)
                | Self::Export(_)
                | Self::Forget(_)
                | Self::Home(home::Command::File(_))
                | Self::Job
        );
        if can_change_server {
            return operations::server_state::sending_changes(context, || self.dispatch(context));
        }
        self.dispatch(context)
    }

    fn dispatch(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Init(args) => args.run(context),
            Self::Export(args) => args.run(context),
            Self::Anonymize(args) => args.run(context),
            Self::Pseudonyms(command) => command.run(context),
            Self::Subject(command) => command.run(context),
            Self::Run(args) => args.run(context),
            Self::Plan(command) => command.run(context),
            Self::Status(args) => args.run(context),
            Self::Subscribe(args) => args.run(context),
            Self::Sync(args) => args.run(context),
            Self::Copy(args) => args.run(context),
            Self::List(args) => args.run(context),
            Self::Show(args) => args.run(context),
            Self::Ls(args) => args.run(context),
            Self::Find(args) => args.run(context),
            Self::Dump(args) => args.run(context),
            Self::Mount(args) => args.run(context),
            Self::Diff(args) => args.run(context),
            Self::Reader(args) => args.run(context),
            Self::Get(args) => args.run(context),
            Self::Verify(args) => args.run(context),
            Self::Import(args) => args.run(context),
            Self::Recover(args) => args.run(context),
            Self::Car(command) => command.run(context),
            Self::Recipients(command) => command.run(context),
            Self::Pull(args) => args.run(context),
            Self::Migrate(args) => args.run(context),
            Self::Audit(args) => args.run(context),
            Self::Drill(args) => args.run(context),
            Self::Forget(args) => args.run(context),
            Self::Prune(args) => args.run(context),
            Self::Stats(args) => args.run(context),
            Self::Home(command) => command.run(context),
            Self::Share(args) => args.run(context),
            Self::Group(args) => args.run(context),
            Self::Peer(command) => command.run(context),
            Self::Pin(command) => command.run(context),
            Self::Log(command) => command.run(context),
            Self::Agent(command) => command.run(context),
            Self::Serve(args) => args.run(context),
            Self::Tenant(command) => command.run(context),
            Self::Token(command) => command.run(context),
            Self::Alert(command) => command.run(context),
            Self::Job => job::run(context),
            Self::Quickstart(args) => args.run(context),
            Self::Completions(args) => args.run(context, Arguments::command()),
            Self::Man(args) => args.run(context, Arguments::command()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn argument_definitions_are_consistent() {
        Arguments::command().debug_assert();
    }
}
