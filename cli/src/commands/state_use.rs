//! Lists the commands that work with `--state`. All others need a local home.

use clap::ArgMatches;

use crate::context::StateUse;

pub(crate) fn state_use(matches: &ArgMatches) -> StateUse {
    let mut words = Vec::new();
    let mut last = matches;
    while let Some((word, inner)) = last.subcommand() {
        words.push(word);
        last = inner;
    }
    match words[..] {
        ["completions" | "man" | "reader"] | ["serve", "print"] => StateUse::Ignores,
        ["serve"] => StateUse::Serves,
        ["init"] => StateUse::Creates,
        ["home", "move"] if last.get_flag("to_state") && last.get_flag("dry_run") => {
            StateUse::WouldMoveIn
        }
        ["home", "move"] if last.get_flag("to_state") => StateUse::MovesIn,
        ["home", "move"] if last.contains_id("from_state") => StateUse::MovesOut,
        [
            "alert" | "audit" | "car" | "copy" | "subject" | "tenant" | "token",
            ..,
        ]
        | [
            "export" | "forget" | "import" | "list" | "prune" | "run" | "show" | "stats" | "status"
            | "verify",
        ]
        | [
            "plan",
            "accept" | "add" | "check" | "list" | "remove" | "set",
        ]
        | [
            "log",
            "archive" | "auditor" | "bundle" | "checkpoint" | "cosign" | "deliveries" | "fork",
            ..,
        ]
        | [
            "log",
            "key" | "policy" | "prove" | "show" | "verify" | "vkey",
            ..,
        ]
        | ["serve", "check" | "login"]
        | ["home", "file"] => StateUse::Opens,
        _ => StateUse::Refuses(words.join(" ")),
    }
}
