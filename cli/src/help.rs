//! Groups the commands in the first help page by task.
//!
//! clap has no groups of commands, so this module rearranges the page that clap has rendered.

use std::collections::BTreeMap;

/// Headings and their commands. The tests and the site expect headings of the forms "… commands" and "Commands to …".
const GROUPS: [(&str, &str); 10] = [
    (
        "Commands to deliver data to tenants",
        "quickstart init plan serve tenant run token alert",
    ),
    ("Commands to receive deliveries", "subscribe sync status"),
    (
        "Commands to export and restore",
        "export list import verify copy",
    ),
    (
        "Commands to look into snapshots",
        "show ls find dump mount diff reader",
    ),
    (
        "Commands to move and recover data",
        "pull migrate recover car get recipients",
    ),
    (
        "Commands to protect personal data",
        "anonymize pseudonyms subject",
    ),
    ("Commands to check and prove", "drill audit log"),
    ("Commands to manage disk space", "stats forget prune home"),
    (
        "Commands to work with other nodes",
        "agent peer share group",
    ),
    ("Other commands", "completions man help"),
];

/// Commands that others have replaced. They keep their own help, completions and manual pages.
const REPLACED: [&str; 1] = ["pin"];

/// Returns a help page with its commands in groups. The page of a command stays as it is.
pub(crate) fn with_groups(page: String) -> String {
    regroup(&page).unwrap_or(page)
}

/// Groups the commands in the page that clap reports as an error if no command is given.
pub(crate) fn error_with_groups(error: clap::Error) -> clap::Error {
    match regroup(&error.render().to_string()) {
        Some(page) => clap::Error::raw(error.kind(), page),
        None => error,
    }
}

/// Returns `None` if the page does not list the commands of the program.
fn regroup(page: &str) -> Option<String> {
    let (before, rest) = page.split_once("\nCommands:\n")?;
    let (list, after) = rest.split_once("\n\n")?;
    let mut entries = entries(list);
    for name in REPLACED {
        entries.remove(name)?;
    }
    let mut page = before.to_owned();
    for (heading, names) in GROUPS {
        page += &format!("\n{heading}:\n");
        for name in names.split(' ') {
            page += entries.get(name)?;
        }
    }
    Some(format!("{page}\n{after}"))
}

/// Returns the lines of each command in a list. Wrapped lines are indented further than names.
fn entries(list: &str) -> BTreeMap<&str, String> {
    let mut entries = BTreeMap::<_, String>::new();
    let mut name = "";
    for line in list.lines() {
        if !line.starts_with("   ") {
            name = line.split_whitespace().next().unwrap_or_default();
        }
        entries.entry(name).or_default().extend([line, "\n"]);
    }
    entries
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::commands::Arguments;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let mut program = Arguments::command();
        program.build();
        let visible = program
            .get_subcommands()
            .filter(|command| !command.is_hide_set());
        let mut visible: Vec<_> = visible.map(clap::Command::get_name).collect();
        let grouped = GROUPS.iter().flat_map(|(_, names)| names.split(' '));
        let mut known: Vec<_> = grouped.chain(REPLACED).collect();
        visible.sort_unstable();
        known.sort_unstable();
        assert_eq!(known, visible);
    }

    #[test]
    fn wrapped_lines_stay_with_their_command() {
        for width in [25, 40, 100] {
            let page = Arguments::command().term_width(width).render_help();
            let page = with_groups(page.to_string());
            let words = page.split_whitespace().collect::<Vec<_>>().join(" ");
            let first = "Commands to deliver data to tenants: quickstart Run a demo with sample data: deliver to tenants,";
            assert!(words.contains(first), "{page}");
            assert!(!words.contains("pinning service"), "{page}");
        }
    }
}
