//! Timers on Linux.

use std::{env, path::Path};

use super::{Timer, words};

/// Quotes a word for `ExecStart=`, where `%` begins a specifier and `$` a variable.
#[must_use]
pub fn quoted(word: &str) -> String {
    let escaped = word.replace('\\', "\\\\").replace('"', "\\\"");
    let escaped = escaped.replace('%', "%%").replace('$', "$$");
    match escaped == word && !word.contains([' ', '\'', ';']) {
        true => escaped,
        false => format!("\"{escaped}\""),
    }
}

/// Returns true if systemd starts the timers of this user without a login.
#[must_use]
pub fn lingers() -> bool {
    let user = env::var_os("USER").or_else(|| env::var_os("LOGNAME"));
    user.is_some_and(|user| Path::new("/var/lib/systemd/linger").join(user).exists())
}

/// Returns the service and the timer. The delay gives the network time after the machine wakes.
pub(super) fn texts(timer: &Timer) -> [String; 2] {
    let Timer {
        name, minute, mark, ..
    } = timer;
    let command = Vec::from_iter(timer.words.iter().map(|word| quoted(word))).join(" ");
    let head = format!("# {mark}\n[Unit]\nDescription={name}\n");
    [
        format!("{head}\n[Service]\nType=oneshot\nExecStart={command}\n"),
        format!(
            "{head}\n[Timer]\nOnCalendar=*-*-* *:{minute:02}:00\nPersistent=true\nRandomizedDelaySec=120\n\n\
             [Install]\nWantedBy=timers.target\n"
        ),
    ]
}

pub(super) fn command(arguments: &[&str]) -> Vec<String> {
    words(&[&["systemctl", "--user"], arguments].concat())
}
