//! Turns a command line that lacks a map into the commands that draft one and use it.

use std::path::Path;

use operations::{Error, ErrorCode, export::Options, text::shell_quoted};
use snapshot::location::redact;

/// Maximum number of undecided tables that the message names.
const TABLES_MAX: usize = 5;
/// Options that a draft needs. Each takes a value.
const DRAFT_OPTIONS: &[&str] = &[
    "--each-tenant",
    "--erasures",
    "--exclude-table",
    "--files",
    "--foreign-rows",
    "--from",
    "--home",
    "--identity",
    "--shared",
    "--shared-files",
    "--source",
    "--tenant",
    "--tenant-schema",
    "--tenants",
    "-i",
];

/// Adds the commands to the hint, if a first map would end the error.
pub(crate) fn add(error: Error, options: &Options) -> Error {
    if !error.needs_map() || options.tenant.rows.map.is_some() || options.tenant.draft {
        return error;
    }
    let arguments = Vec::from_iter(
        std::env::args_os()
            .skip(1)
            .map(|one| one.to_string_lossy().into_owned()),
    );
    let sources = Vec::from_iter(
        options
            .sources
            .iter()
            .map(|one| one.to_string_lossy().into_owned()),
    );
    let steps = steps(&arguments, &sources, &free_file());
    if error.code() == ErrorCode::ForeignRows {
        return error.with_more_hints(&format!("or {steps}"));
    }
    error.with_items_max(TABLES_MAX).with_hint(steps)
}

fn steps(arguments: &[String], sources: &[String], file: &str) -> String {
    let end = arguments.iter().position(|one| one == "--");
    let (named, positional) = arguments.split_at(end.unwrap_or(arguments.len()));
    let mut draft = sources.to_vec();
    for (at, argument) in named.iter().enumerate() {
        let (name, words) = argument
            .split_once('=')
            .map_or((argument.as_str(), 2), |(name, _)| (name, 1));
        if DRAFT_OPTIONS.contains(&name) {
            draft.extend(named[at..].iter().take(words).cloned());
        }
    }
    let again = [named, &["--map".to_owned(), file.to_owned()], positional].concat();
    let hidden = if arguments.iter().any(|one| redact(one) != *one) {
        " (add the password and the parameters of each URL again)"
    } else {
        ""
    };
    format!(
        "draft a map (for uploads, add their folder after the database), read the questions at its top, and repeat the command with it{hidden}:\n  souverain export {} --draft > {file}\n  souverain {}",
        line(&draft),
        line(&again)
    )
}

fn line(words: &[String]) -> String {
    Vec::from_iter(words.iter().map(|word| shell_quoted(&redact(word)))).join(" ")
}

/// Returns a name under which the shell overwrites nothing.
fn free_file() -> String {
    let mut name = "map.toml".to_owned();
    let mut number = 1;
    while Path::new(&name).symlink_metadata().is_ok() {
        number += 1;
        name = format!("map-{number}.toml");
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_have_no_password_and_the_draft_only_its_options() {
        let line = "export postgres://me:hunter2@db/app --car x.car --tenant=id=1 --shared a*";
        let arguments = Vec::from_iter(line.split(' ').map(str::to_owned));
        let steps = steps(&arguments, &arguments[1..2], "map.toml");
        assert_eq!(
            Vec::from_iter(steps.lines().skip(1).map(str::trim)),
            [
                "souverain export postgres://me@db/app '--tenant=id=1' --shared 'a*' --draft > map.toml",
                "souverain export postgres://me@db/app --car x.car '--tenant=id=1' --shared 'a*' --map map.toml",
            ]
        );
    }
}
