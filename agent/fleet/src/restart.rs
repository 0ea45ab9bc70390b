//! Ends a process that has lost its cache. No destructor runs, because any of them could have an effect.

use std::{env, process::Command, thread, time::Duration};

use system::{processes, signals};

const VARIABLE: &str = "SOUVERAIN_STARTED_ANEW";
/// Time for the children of the earlier program to notice its end. It also slows a loop of restarts.
const DELAY: Duration = Duration::from_secs(1);

/// Replaces this process by the same command. Returns only if that fails.
pub(crate) fn start_anew(reason: &str) {
    tracing::warn!("the server starts anew with an empty cache: {reason}");
    if let Some(name) = env::args_os().next() {
        // An upgrade can have replaced the file of this program.
        let own = env::current_exe().ok().filter(|path| path.exists());
        let program = own.unwrap_or_else(|| name.into());
        processes::restart_as(Command::new(program).env(VARIABLE, "1"));
    }
}

pub(crate) fn fail(reason: &str) -> ! {
    tracing::error!("cannot continue: {reason}");
    signals::exit_at_once(1)
}

pub(crate) fn has_started_anew() -> bool {
    env::var_os(VARIABLE).is_some()
}

/// Waits a moment, and reaps the children of the earlier program.
pub(crate) fn settle() {
    thread::sleep(DELAY);
    processes::reap_children();
}
