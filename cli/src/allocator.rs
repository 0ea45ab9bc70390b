//! Fits the allocator of the C library to a limit of the address space (`ulimit -v`).
//!
//! glibc reserves 64 MiB of addresses for an arena in each thread, which is 1 GiB during an export. It reads its settings only
//! when a program starts, and `mallopt` would need `unsafe`. So the program starts again with the setting.

use std::{env, os::unix::process::CommandExt, process::Command};

use rustix::process::{Resource, getrlimit};

const ARENAS: &str = "MALLOC_ARENA_MAX";
/// Address space in bytes for which one more arena is allowed.
const SPACE_PER_ARENA: u64 = 4 << 30;

/// Replaces this process by the same command with fewer arenas, if the address space is limited. Call it before any thread starts.
pub(crate) fn fit_to_address_space() {
    let Some(limit) = getrlimit(Resource::As).current else {
        return;
    };
    if !cfg!(target_env = "gnu") || env::var_os(ARENAS).is_some() {
        return;
    }
    let mut arguments = env::args_os();
    if let (Ok(program), Some(name)) = (env::current_exe(), arguments.next()) {
        // If this fails, the command runs with the default settings.
        let _ = Command::new(program)
            .arg0(name)
            .args(arguments)
            .env(ARENAS, (1 + limit / SPACE_PER_ARENA).to_string())
            .exec();
    }
}
