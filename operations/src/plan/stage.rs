//! Stages of a plan: commands whose options a plan can set.
//!
//! The argument parser of each command says which options exist and which values they take. So a plan accepts every new
//! option of `souverain export`, without any change here.

use std::{
    any::TypeId,
    ffi::OsString,
    path::{Path, PathBuf},
};

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, error::ErrorKind};

use crate::commands::{copy, drill, export, forget, pin, verify};

/// Command that `souverain run` executes if the plan has a table with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::commands) enum Stage {
    Export,
    Verify,
    Copy,
    Pin,
    Drill,
    Forget,
}

impl Stage {
    pub(super) const ALL: [Self; 6] = [
        Self::Export,
        Self::Verify,
        Self::Copy,
        Self::Pin,
        Self::Drill,
        Self::Forget,
    ];

    /// Returns the name of the table, and of the command.
    pub(in crate::commands) fn name(self) -> &'static str {
        match self {
            Self::Export => "export",
            Self::Verify => "verify",
            Self::Copy => "copy",
            Self::Pin => "pin",
            Self::Drill => "drill",
            Self::Forget => "forget",
        }
    }

    fn command(self) -> Command {
        let command = Command::new(self.name()).no_binary_name(true);
        match self {
            Self::Export => export::Args::augment_args(command),
            Self::Verify => verify::Args::augment_args(command),
            Self::Copy => copy::SendArgs::augment_args(command),
            Self::Pin => pin::AddArgs::augment_args(command),
            Self::Drill => drill::Args::augment_args(command),
            Self::Forget => forget::Args::augment_args(command),
        }
    }

    /// Returns the names of options that `souverain run` sets itself, or that another stage has.
    fn excluded(self) -> &'static [&'static str] {
        match self {
            // The snapshot is pinned after it was verified.
            Self::Export => &[
                "backend",
                "kubo-auth",
                "pin-service",
                "wait",
                "car",
                "dry-run",
                "draft",
                "stdin-name",
                "from",
                "source",
                "erasures",
                "ignore-erasures",
                "identity",
            ],
            Self::Verify => &["all"],
            Self::Copy | Self::Pin => &[],
            Self::Drill => &["statement", "differences"],
            Self::Forget => &[
                "tag",
                "yes",
                "dry-run",
                "prune",
                "erase",
                "identity",
                "passphrase-file",
            ],
        }
    }

    /// Returns the options that a plan can set.
    pub(super) fn options(self) -> Vec<Arg> {
        let command = self.command();
        let can_be_set = |arg: &&Arg| {
            let name = arg.get_long();
            name.is_some_and(|name| !self.excluded().contains(&name)) && !arg.is_hide_set()
        };
        command
            .get_arguments()
            .filter(can_be_set)
            .cloned()
            .collect()
    }

    /// Parses the arguments of the command.
    pub(in crate::commands) fn parse<A: FromArgMatches>(
        self,
        arguments: Vec<OsString>,
    ) -> Result<A, clap::Error> {
        A::from_arg_matches(&self.matches(arguments)?)
    }

    /// Checks the arguments of the command.
    pub(super) fn check(self, arguments: Vec<OsString>) -> Result<(), clap::Error> {
        if self != Self::Forget {
            return self.matches(arguments).map(|_| ());
        }
        let args: forget::Args = self.parse(arguments)?;
        match args.has_rules() {
            true => Ok(()),
            false => Err(clap::Error::raw(
                ErrorKind::MissingRequiredArgument,
                "a rule for the snapshots to keep is missing, such as `keep-daily = 7`",
            )),
        }
    }

    fn matches(self, arguments: Vec<OsString>) -> Result<ArgMatches, clap::Error> {
        self.command().try_get_matches_from(arguments)
    }
}

/// Returns true for an option without a value.
pub(super) fn is_flag(option: &Arg) -> bool {
    matches!(option.get_action(), ArgAction::SetTrue)
}

/// Returns true if the value of an option is a path. It must then be absolute, because timers run in another directory.
pub(super) fn is_path(option: &Arg, value: &str) -> bool {
    let takes_path = option.get_value_parser().type_id() == TypeId::of::<PathBuf>();
    // `--to` takes recipients, and files of recipients.
    takes_path
        || option.get_id() == "files"
        || (option.get_id() == "to" && Path::new(value).is_file())
}
