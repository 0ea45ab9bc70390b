//! Options of all commands that change what they print.

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct OutputOptions {
    /// Print results and errors as JSON, one object per line
    #[arg(long, global = true)]
    pub(super) json: bool,
    /// Print only results, warnings and errors
    #[arg(long, short, global = true, conflicts_with = "verbose")]
    pub(super) quiet: bool,
    /// Print log messages; repeat for more details (or set SOUVERAIN_LOG to a filter)
    #[arg(long, short, global = true, action = clap::ArgAction::Count)]
    pub(super) verbose: u8,
    /// Hide the progress bar
    #[arg(long, global = true)]
    pub(super) no_progress: bool,
    /// Run as this job of `souverain serve`: use its id as the session, and also print the start, the progress and the end
    #[arg(long, value_name = "ID", hide = true)]
    pub(crate) job: Option<uuid::Uuid>,
}
