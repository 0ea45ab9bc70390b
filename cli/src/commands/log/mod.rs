//! `souverain log`: prints, proves and verifies logs.

mod archive;
pub(super) mod auditor;
mod bundle;
mod checkpoint;
mod cosign;
mod details;
mod forget;
pub(super) mod fork;
mod key;
mod known_logs;
mod log_option;
mod policy;
mod prove;
mod publish;
mod show;
mod show_file;
pub(super) mod verify;
mod vkey;

use operations::Error;

use crate::context::Context;

pub(super) use log_option::parse_origin;

/// Print, prove and verify log entries; each operation of this node adds one
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Show(show::Args),
    Verify(verify::Args),
    Prove(prove::Args),
    Publish(publish::Args),
    Archive(archive::Args),
    Bundle(bundle::Args),
    Fork(fork::Args),
    Forget(forget::Args),
    Checkpoint(checkpoint::Args),
    Vkey(vkey::Args),
    Policy(policy::Args),
    Cosign(cosign::Args),
    #[command(subcommand)]
    Key(key::Command),
    #[command(subcommand)]
    Auditor(auditor::Command),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Show(args) => args.run(context),
            Self::Verify(args) => args.run(context),
            Self::Prove(args) => args.run(context),
            Self::Publish(args) => args.run(context),
            Self::Archive(args) => args.run(context),
            Self::Bundle(args) => args.run(context),
            Self::Fork(args) => args.run(context),
            Self::Forget(args) => args.run(context),
            Self::Checkpoint(args) => args.run(context),
            Self::Vkey(args) => args.run(context),
            Self::Policy(args) => args.run(context),
            Self::Cosign(args) => args.run(context),
            Self::Key(command) => command.run(context),
            Self::Auditor(command) => command.run(context),
        }
    }
}
