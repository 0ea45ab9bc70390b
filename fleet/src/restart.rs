//! Ends a process that has lost its cache. No destructor runs, because any of them could have an effect.

use std::{env, os::unix::process::CommandExt, process::Command, thread, time::Duration};

use rustix::process::{WaitOptions, wait};

const VARIABLE: &str = "SOUVERAIN_STARTED_ANEW";
/// Time for the children of the earlier program to notice its end. It also slows a loop of restarts.
const DELAY: Duration = Duration::from_secs(1);

/// Replaces this process by the same command. Returns only if that fails.
pub(crate) fn start_anew(reason: &str) {
    tracing::warn!("the server starts anew with an empty cache: {reason}");
    let mut arguments = env::args_os();
    if let Some(name) = arguments.next() {
        // An upgrade can have replaced the file of this program.
        let own = env::current_exe().ok().filter(|path| path.exists());
        let program = own.unwrap_or_else(|| name.clone().into());
        let _ = Command::new(program)
            .arg0(name)
            .args(arguments)
            .env(VARIABLE, "1")
            .exec();
    }
}

pub(crate) fn fail(reason: &str) -> ! {
    tracing::error!("cannot continue: {reason}");
    signal_hook::low_level::exit(1)
}

pub(crate) fn has_started_anew() -> bool {
    env::var_os(VARIABLE).is_some()
}

/// Waits a moment, and reaps the children of the earlier program.
pub(crate) fn settle() {
    thread::sleep(DELAY);
    while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
}
