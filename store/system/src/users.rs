//! The user that the program runs as, and that user's folders.

use std::{env, path::PathBuf};

/// Number that stands for this user on Windows. It is the first that Linux gives to a person.
#[cfg(windows)]
const WINDOWS_ID: u32 = 1000;

/// Returns the number of the user whose rights the program has.
#[must_use]
pub fn id() -> u32 {
    #[cfg(unix)]
    return rustix::process::geteuid().as_raw();
    #[cfg(windows)]
    return WINDOWS_ID;
}

/// Returns the number of the group whose rights the program has.
#[must_use]
pub fn group() -> u32 {
    #[cfg(unix)]
    return rustix::process::getegid().as_raw();
    #[cfg(windows)]
    return WINDOWS_ID;
}

/// Returns the numbers of the user who has started the program, and of that user's group.
#[must_use]
pub fn real_ids() -> (u32, u32) {
    #[cfg(unix)]
    return (
        rustix::process::getuid().as_raw(),
        rustix::process::getgid().as_raw(),
    );
    #[cfg(windows)]
    return (WINDOWS_ID, WINDOWS_ID);
}

/// Returns false on Windows, also for an administrator.
#[must_use]
pub fn is_root() -> bool {
    id() == 0
}

/// Returns `$HOME`, or `%USERPROFILE%` on Windows.
#[must_use]
pub fn home_folder() -> Option<PathBuf> {
    absolute(if cfg!(windows) { "USERPROFILE" } else { "HOME" })
}

/// Returns the folder for the data of programs.
#[must_use]
pub fn data_folder() -> Option<PathBuf> {
    folder("XDG_DATA_HOME", ".local/share")
}

#[must_use]
pub fn cache_folder() -> Option<PathBuf> {
    folder("XDG_CACHE_HOME", ".cache")
}

/// Returns the folder for the settings of programs.
#[must_use]
pub fn config_folder() -> Option<PathBuf> {
    folder("XDG_CONFIG_HOME", ".config")
}

/// Windows gets `%LOCALAPPDATA%`, because a roaming profile would copy the node to a second machine.
fn folder(variable: &str, below_home: &str) -> Option<PathBuf> {
    if cfg!(windows) {
        return absolute("LOCALAPPDATA");
    }
    absolute(variable).or_else(|| Some(home_folder()?.join(below_home)))
}

fn absolute(variable: &str) -> Option<PathBuf> {
    let path = env::var_os(variable).map(PathBuf::from);
    path.filter(|path| path.is_absolute())
}
