//! `souverain plan timer`: runs a plan every day, with systemd or cron.

use std::{env, path::PathBuf};

use operations::{
    Error,
    plan::timer::{self, Machine, Report},
};
use serde::Serialize;

use crate::context::Context;

/// Run a plan every day
///
/// Installs a timer of systemd for the current user. After the machine was off at that time, the timer runs the plan as soon as
/// possible. Without systemd, or with --cron, prints a line for `crontab -e`.
///
/// For a plan with --every, the timer keeps `souverain run --continuous` going.
#[derive(Debug, clap::Args)]
pub(crate) struct TimerArgs {
    #[command(flatten)]
    options: timer::Options,
}

#[derive(Serialize)]
struct Installed<'a> {
    plan: &'a str,
    files: Vec<String>,
    /// Line for cron, if no files were written.
    cron: Option<&'a str>,
}

impl TimerArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let machine = Machine {
            unit_directory: unit_directory()?,
            program: env::current_exe()
                .map_err(|cause| Error::failed("cannot find this program").with_cause(&cause))?,
        };
        let print = |kind, files: &[PathBuf], cron: Option<&str>, text: &str| {
            let files = files
                .iter()
                .map(|path| path.display().to_string())
                .collect();
            let plan = &self.options.name;
            context
                .ui
                .print_result(kind, &Installed { plan, files, cron }, text)
        };
        match timer::run(context, &self.options, &machine)? {
            Report::Cron(line) => {
                print("timer", &[], Some(&line), &line)?;
                context.note("add this line with `crontab -e`; nothing was changed");
            }
            Report::Units(units) => {
                for (path, text) in &units {
                    context
                        .ui
                        .print_raw(format!("# {}\n{text}\n", path.display()).as_bytes())?;
                }
                context.note("nothing was changed");
            }
            Report::Installed { timer, files, at } => {
                let text = if self.options.at.is_some() {
                    format!("{timer} runs every day at {}", at.strftime("%H:%M"))
                } else {
                    format!("{timer} starts the plan within two minutes, and keeps it running")
                };
                print("timer", &files, None, &text)?;
                if !system::timers::lingers() {
                    context.note(
                        "the timer runs only while you are logged in; `loginctl enable-linger` lets it run at any time",
                    );
                }
            }
            Report::Removed { timer, files } => {
                let verb = if self.options.dry_run {
                    "would remove"
                } else {
                    "removed"
                };
                print("timer_removed", &files, None, &format!("{verb} {timer}"))?;
            }
        }
        Ok(())
    }
}

/// Returns the directory for units of the current user.
pub(super) fn unit_directory() -> Result<PathBuf, Error> {
    let config = system::users::config_folder().ok_or_else(|| {
        Error::usage("cannot find the directory for timers: HOME is not set")
            .with_hint("set HOME, or pass `--cron`")
    })?;
    Ok(config.join("systemd/user"))
}
