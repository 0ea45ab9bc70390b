//! Lists the commands that work on Windows and macOS. All others need Linux.

use std::ffi::OsString;

use clap::CommandFactory;
use operations::Error;
use system::System;

use super::Arguments;

/// The commands of tenants and auditors.
const EVERYWHERE: [&str; 22] = [
    "agent",
    "completions",
    "diff",
    "dump",
    "find",
    "forget",
    "help",
    "import",
    "init",
    "list",
    "log",
    "ls",
    "migrate",
    "peer",
    "prune",
    "pull",
    "reader",
    "show",
    "status",
    "subscribe",
    "sync",
    "verify",
];

/// Refuses a command that a system lacks, also if its options are wrong.
pub(crate) fn require_command(
    system: System,
    arguments: impl Iterator<Item = OsString>,
) -> Result<(), Error> {
    if system == System::Linux {
        return Ok(());
    }
    let matches = Arguments::command()
        .ignore_errors(true)
        .try_get_matches_from(arguments);
    match matches
        .as_ref()
        .ok()
        .and_then(|matches| matches.subcommand_name())
    {
        Some(name) if !EVERYWHERE.contains(&name) => {
            Err(Error::failed(format!("`souverain {name}` needs Linux")))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(system: System, line: &str) -> Option<String> {
        let error = require_command(system, line.split(' ').map(OsString::from)).err();
        error.map(|error| error.to_string())
    }

    #[test]
    fn other_systems_refuse_the_commands_of_operators() {
        for (line, name) in [
            ("souverain export", "export"),
            ("souverain --home sync plan add x", "plan"),
        ] {
            assert_eq!(
                refusal(System::Windows, line),
                Some(format!("`souverain {name}` needs Linux"))
            );
            assert_eq!(refusal(System::Linux, line), None);
        }
        for name in EVERYWHERE {
            assert!(name == "help" || Arguments::command().find_subcommand(name).is_some());
            assert_eq!(
                refusal(System::MacOs, &format!("souverain --home serve {name}")),
                None
            );
        }
    }
}
