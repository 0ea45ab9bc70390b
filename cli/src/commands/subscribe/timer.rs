//! `souverain subscribe --install`: sets up and removes the timer of a home.

use std::{env, path::PathBuf};

use operations::{Error, subscribe::timer};
use system::{System, timers};

use crate::context::Context;

/// Variables without which a command can fail, and which no timer gets.
const OF_SHELL: [&str; 4] = [
    "HTTPS_PROXY",
    "https_proxy",
    "PGPASSWORD",
    "AWS_ACCESS_KEY_ID",
];

pub(super) fn install(context: &Context) -> Result<(), Error> {
    let report = timer::install(context, &program()?)?;
    let text = format!(
        "{} now gets the deliveries each hour, with the timer {}; a notice says if one is overdue",
        report.scheduler, report.name
    );
    context.ui.print_result("sync_timer", &report, text)?;
    if System::CURRENT == System::Linux && !timers::lingers() {
        context.note("the timer runs only while you are logged in; `loginctl enable-linger` lets it run at any time");
    }
    if let Some(name) = OF_SHELL.iter().find(|name| env::var_os(name).is_some()) {
        context.note(format!("the timer does not get the variables of this shell, such as {name}: see docs/systems.md"));
    }
    Ok(())
}

/// Prints the files that [`install`] would write.
pub(super) fn describe(context: &Context) -> Result<(), Error> {
    let report = timer::describe(context, &program()?)?;
    let files = report.files.iter().zip(&report.texts);
    let text = Vec::from_iter(files.map(|(path, text)| format!("# {path}\n{text}"))).join("\n");
    context
        .ui
        .print_result("sync_timer", &report, text.trim_end())
}

/// Returns false if the home has no timer.
pub(super) fn remove(context: &Context, dry_run: bool) -> Result<bool, Error> {
    let Some(report) = timer::remove(context, dry_run)? else {
        return Ok(false);
    };
    let verb = if dry_run { "would remove" } else { "removed" };
    let text = format!(
        "{verb} the timer {}: {}",
        report.name,
        report.files.join(", ")
    );
    context
        .ui
        .print_result("sync_timer_removed", &report, text)?;
    Ok(true)
}

fn program() -> Result<PathBuf, Error> {
    env::current_exe().map_err(|cause| Error::failed("cannot find this program").with_cause(&cause))
}
