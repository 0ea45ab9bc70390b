//! Options that all commands have.

use std::path::PathBuf;

use operations::input::TimeLimit;

use super::state::StateOptions;
use crate::output::OutputOptions;

#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Global options")]
pub(crate) struct GlobalOptions {
    // Not read from the environment by clap, which would then list the option as a required one in usage errors.
    /// Use this directory for all state of the node [default: $XDG_DATA_HOME/souverain, or %LOCALAPPDATA%\souverain] [env: SOUVERAIN_HOME]
    #[arg(long, value_name = "DIR", global = true)]
    pub(crate) home: Option<PathBuf>,
    /// Wait at most this long for other commands that write to this home, such as 10m [default: until they let this one write]
    #[arg(long, value_name = "TIME", global = true)]
    pub(crate) wait: Option<TimeLimit>,
    /// Fail at once if another command writes to this home
    #[arg(long, global = true, conflicts_with = "wait")]
    pub(crate) no_wait: bool,
    /// Name this token of `souverain serve` as the actor in the log
    #[arg(long, value_name = "ID", hide = true, requires = "job")]
    pub(crate) actor: Option<String>,
    /// Read sources only below this directory; can be repeated
    #[arg(long, value_name = "DIR", hide = true)]
    pub(crate) within: Vec<PathBuf>,
    /// Put the clock ahead, for `souverain quickstart`
    #[arg(long, value_name = "DAYS", hide = true)]
    pub(crate) days_ahead: Option<u8>,
    #[command(flatten)]
    pub(crate) state: StateOptions,
    #[command(flatten)]
    pub(crate) output: OutputOptions,
}
