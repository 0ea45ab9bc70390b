//! The `souverain` program: arguments, output, errors, progress and exit codes.
//!
//! This is the only crate that knows the default home or uses the terminal. Each command is a module in [`commands`]: it
//! reads its arguments, calls a use case of [`operations`] and prints the result. Standard output carries only results, and
//! standard error everything else.
//!
//! Modules depend only on those to their left: `output`, `input`, `context`, `commands`.

#[cfg(all(feature = "dev", not(debug_assertions)))]
compile_error!("the feature `dev` lets tests inject faults: leave it out of an optimised build");

mod commands;
mod context;
mod help;
mod input;
mod output;
mod restart;

use std::{path::Path, process::ExitCode};

use clap::{ArgMatches, CommandFactory, FromArgMatches};
use operations::{Error, error::EXIT_BUG, shared_state};
use snapshot::disk::staging::{self, StagingLock};
use system::System;

use crate::{
    commands::{Arguments, require_command, state_use},
    context::{Context, State, StateUse},
    input::{exposed, usage_error},
    output::{Ui, panic, print_job_event, report_error, start_logging},
};

fn main() -> ExitCode {
    restart::with_fitting_environment();
    let ui = Ui::from_raw_arguments(std::env::args_os());
    panic::install_hook(&ui);
    let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| run(&ui)));
    if panic::has_happened() {
        return ExitCode::from(EXIT_BUG);
    }
    match outcome {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(error)) => {
            report_error(&ui, &error);
            ExitCode::from(error.exit_code())
        }
        Err(_) => ExitCode::from(EXIT_BUG),
    }
}

fn run(ui: &Ui) -> Result<(), Error> {
    exposed::refuse_keys()?;
    exposed::refuse_passphrase(std::env::args_os())?;
    require_command(System::CURRENT, std::env::args_os())?;
    let Some((mut arguments, usage, _locks)) = parse(ui)? else {
        return Ok(());
    };
    let ui = ui.clone().with_options(&arguments.global.output);
    start_logging(&ui, &arguments.global.output, arguments.command.is_server())?;
    let global = &mut arguments.global;
    let state = global.state.open(&usage, &mut global.home)?;
    ui.repeat_in_hints(global.state.to_repeat());
    let outcome = run_command(arguments, ui).map_err(|error| {
        let text = format!("{error} {}", error.hint().unwrap_or_default());
        match shared_state::hint_to_edit(&text).filter(|_| state.is_some()) {
            Some(hint) => error.with_more_hints(&hint),
            None => error,
        }
    });
    outcome.and(state.map_or(Ok(()), State::finish))
}

fn run_command(arguments: Arguments, ui: Ui) -> Result<(), Error> {
    let context = Context::new(arguments.global, ui)?;
    print_job_event(&context.ui, "job_started")?;
    // Error level, so that the log filter never drops the session id.
    let span = tracing::error_span!("run", session = %context.id);
    let _entered = span.enter();
    let is_resumable = arguments.command.is_resumable();
    let is_server = arguments.command.is_server();
    let outcome = context
        .logged(|| arguments.command.run(&context))
        .map_err(|error| error.interrupted_if(context.interrupted(), is_resumable));
    outcome?;
    // The server takes a job for done as soon as it says so.
    context
        .home()
        .map_or(Ok(()), |home| shared_state::commit(&home))?;
    if !is_server {
        context.reporter.require_complete()?;
    }
    print_job_event(&context.ui, "job_done")
}

/// Parses the arguments, and locks the files that they name. Returns `None` if help or the version was printed instead.
fn parse(ui: &Ui) -> Result<Option<(Arguments, StateUse, Vec<StagingLock>)>, Error> {
    let mut command = Arguments::command();
    let parsed = command.try_get_matches_from_mut(std::env::args_os());
    let parsed = parsed.and_then(|mut matches| {
        let locks = lock_files(&matches);
        let usage = state_use(&matches);
        let arguments = Arguments::from_arg_matches_mut(&mut matches);
        let arguments = arguments.map_err(|error| error.format(&mut command))?;
        Ok((arguments, usage, locks))
    });
    match parsed {
        Ok(parsed) => Ok(Some(parsed)),
        Err(error) if error.use_stderr() => Err(usage_error(help::error_with_groups(error), ui)),
        Err(page) => {
            ui.print_raw(help::with_groups(page.render().to_string()).as_bytes())?;
            Ok(None)
        }
    }
}

/// Locks every file that the arguments name in the staging directory of a killed command. Otherwise this command could delete
/// it, as it deletes such directories before it writes beside them.
fn lock_files(matches: &ArgMatches) -> Vec<StagingLock> {
    let ids = matches.ids().map(clap::Id::as_str);
    let values = ids.filter_map(|id| matches.try_get_raw(id).ok()?).flatten();
    let mut locks: Vec<_> = values
        .flat_map(|value| staging::lock_around(Path::new(value)))
        .collect();
    if let Some((_, subcommand)) = matches.subcommand() {
        locks.extend(lock_files(subcommand));
    }
    locks
}
