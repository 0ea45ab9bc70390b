//! Starts the program again with another environment, where libraries need one. Changing it in place would need `unsafe`.

use std::{env, process::Command};

use serve::{FEW_ARENAS, FRESH_PAGES};
use system::{limits, processes};

const KEY_LOG_VARIABLE: &str = "SSLKEYLOGFILE";
const ARENAS: &str = "MALLOC_ARENA_MAX";
/// Address space in bytes for which one more arena is allowed.
const SPACE_PER_ARENA: u64 = 4 << 30;

/// Replaces this process by the same command, if its environment must change. Call it before any thread starts.
pub(crate) fn with_fitting_environment() {
    let tuning = tuning();
    // With this variable, a node would use neither TLS nor QUIC.
    if tuning.is_none() && env::var_os(KEY_LOG_VARIABLE).is_none() {
        return;
    }
    if let Ok(program) = env::current_exe() {
        // If this fails, the command runs in the environment that it has.
        processes::restart_as(
            Command::new(program)
                .envs(tuning)
                .env_remove(KEY_LOG_VARIABLE),
        );
    }
}

/// Returns the variable that tunes the allocator of glibc, unless it is set already.
fn tuning() -> Option<(&'static str, String)> {
    if !processes::USES_GLIBC || env::var_os(ARENAS).is_some() {
        return None;
    }
    // Dozens of threads receive large buffers. Each arena would keep its freed ones, which doubles the memory.
    if may_stream_from_holder() {
        return Some((ARENAS, "1".to_owned()));
    }
    // Each arena reserves 64 MiB of addresses, which is 1 GiB during an export, and can exceed `ulimit -v`.
    if let Some(space) = limits::address_space() {
        return Some((ARENAS, (1 + space / SPACE_PER_ARENA).to_string()));
    }
    let (variable, value) = if may_be_server() {
        FEW_ARENAS
    } else {
        may_run_plan().then_some(FRESH_PAGES)?
    };
    env::var_os(variable)
        .is_none()
        .then(|| (variable, value.to_owned()))
}

fn may_run_plan() -> bool {
    let mut words = env::args_os().take_while(|word| word != "agent");
    words.any(|word| word == "run")
}

/// Returns true for `serve` without a subcommand.
fn may_be_server() -> bool {
    let mut rest = env::args_os().skip_while(|word| word != "serve");
    rest.next().is_some()
        && rest
            .next()
            .is_none_or(|word| word.as_encoded_bytes().starts_with(b"-"))
}

/// Looks at the arguments before they are parsed. A false positive only costs a restart.
fn may_stream_from_holder() -> bool {
    let mut arguments = env::args_os().flat_map(|argument| argument.into_string());
    arguments.any(|word| ["diff", "dump", "import", "recover", "verify"].contains(&word.as_str()))
        && arguments.any(|word| word == "--from" || word.starts_with("--from="))
}
