//! Starts programs without the database and cloud settings of the person who runs the tests.

use std::{ffi::OsStr, process::Command};

/// Prefixes of the variables that name servers and credentials.
const PREFIXES: [&str; 5] = ["PG", "MYSQL", "MARIADB_", "LIBMYSQL_", "AWS_"];

/// Returns a command that inherits no variables of PostgreSQL, MySQL, MariaDB and AWS.
#[must_use]
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        let begins_with = |prefix: &&str| name.as_encoded_bytes().starts_with(prefix.as_bytes());
        if PREFIXES.iter().any(begins_with) {
            command.env_remove(name);
        }
    }
    command
}
