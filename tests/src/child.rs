//! Starts programs without the database and cloud settings of the person who runs the tests.

use std::{
    ffi::OsStr,
    io::Write,
    os::unix::fs::PermissionsExt,
    path::PathBuf,
    process::{Command, Output, Stdio},
};

/// Prefixes of the variables that name servers and credentials.
const PREFIXES: [&str; 5] = ["PG", "MYSQL", "MARIADB_", "LIBMYSQL_", "AWS_"];

/// Returns a command that inherits no variables of PostgreSQL, MySQL, MariaDB and AWS.
#[must_use]
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let program = program.as_ref();
    let mut command = Command::new(find(program).unwrap_or_else(|| program.into()));
    for (name, _) in std::env::vars_os() {
        let begins_with = |prefix: &&str| name.as_encoded_bytes().starts_with(prefix.as_bytes());
        if PREFIXES.iter().any(begins_with) {
            command.env_remove(name);
        }
    }
    command
}

/// Returns the variables that move the clock of a program. `time` is in the notation of libfaketime, such as `-2h`.
///
/// The command `faketime` is no alternative: it fails if an earlier process with the same id has left its semaphore behind.
#[must_use]
pub fn false_clock(time: &str) -> [(&str, &str); 4] {
    [
        ("LD_PRELOAD", "/usr/$LIB/faketime/libfaketimeMT.so.1"),
        ("FAKETIME", time),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        // Otherwise the program can start itself again, and libfaketime then leaves its shared memory behind.
        ("MALLOC_ARENA_MAX", "1"),
    ]
}

/// Runs a command on a pseudo-terminal, with only its own variables, and types an answer. All that it prints is in `stdout`.
#[must_use]
pub fn answer(asking: &Command, typed: &str) -> Output {
    let quoted = |word: &OsStr| format!("'{}'", word.to_string_lossy().replace('\'', r"'\''"));
    let mut words = vec!["exec env -i".to_owned()];
    for (name, value) in asking.get_envs() {
        words.extend(value.map(|value| format!("{}={}", quoted(name), quoted(value))));
    }
    words.push(quoted(asking.get_program()));
    words.extend(asking.get_args().map(quoted));
    let mut terminal = command("script");
    terminal
        .args(["-qec", &words.join(" "), "/dev/null"])
        .env("SHELL", "/bin/sh");
    if let Some(directory) = asking.get_current_dir() {
        terminal.current_dir(directory);
    }
    terminal.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = terminal.spawn().expect("starts");
    let mut keyboard = child.stdin.take().expect("is piped");
    keyboard.write_all(typed.as_bytes()).expect("writes");
    child.wait_with_output().expect("ends")
}

/// Looks for a program in PATH. With a bare name and another PATH, `Command` would fork, and copy the page tables of all tests.
fn find(program: &OsStr) -> Option<PathBuf> {
    if program.as_encoded_bytes().contains(&b'/') {
        return None;
    }
    let is_executable =
        |file: std::fs::Metadata| file.is_file() && file.permissions().mode() & 0o111 != 0;
    std::env::split_paths(&std::env::var_os("PATH")?)
        .map(|folder| folder.join(program))
        .find(|path| path.is_absolute() && path.metadata().is_ok_and(is_executable))
}
