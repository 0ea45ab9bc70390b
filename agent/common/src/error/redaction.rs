//! Removes passwords that were passed as arguments from everything that the program prints or records.

use std::{path::Path, sync::LazyLock};

use snapshot::location;
use store::backing;

/// Replaces the program's arguments that may hold a password, as [`location::redact`] does, wherever a text repeats them.
pub fn redact(text: String) -> String {
    static REPLACEMENTS: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
        let arguments = std::env::args_os().skip(1);
        arguments
            .flat_map(|argument| replacements(&argument.to_string_lossy()))
            .collect()
    });
    without_cache(replace_all(text, &REPLACEMENTS))
}

/// Replaces the directory that caches a shared state by the name that all commands understand.
pub fn without_cache(text: String) -> String {
    match backing::installed() {
        Some(state) => text.replace(&*state.root().to_string_lossy(), backing::PORTABLE_ROOT),
        None => text,
    }
}

fn replace_all(text: String, replacements: &[(String, String)]) -> String {
    replacements
        .iter()
        .fold(text, |text, (given, shown)| text.replace(given, shown))
}

/// Returns the texts to replace if an argument is repeated, the longest first, each with its replacement.
fn replacements(argument: &str) -> Vec<(String, String)> {
    // A value can follow the name of its option: `-iVALUE`, `--into=VALUE`, `--backend=kubo=VALUE`.
    let after_letter = argument.get(2..).filter(|_| argument.starts_with('-'));
    let after_equals = argument
        .match_indices('=')
        .map(|(at, _)| &argument[at + 1..]);
    let values = [argument]
        .into_iter()
        .chain(after_letter)
        .chain(after_equals);
    let mut found = Vec::new();
    // Errors about a file can name its directory.
    for part in values.flat_map(|value| Path::new(value).ancestors()) {
        let part = part.to_string_lossy();
        let shown = location::redact(&part);
        if shown != part {
            found.push((part.escape_debug().to_string(), shown.clone()));
            found.push((part.into_owned(), shown));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removes_passwords_of_arguments_from_texts() {
        let error = |url: &str| format!("invalid value '{url}' for '<CID>'");
        for argument in [
            "postgres://me:it's secret@db/shop",
            "--into=postgres://me:it's secret@db/shop",
        ] {
            let message = error("postgres://me:it's secret@db/shop");
            assert_eq!(
                replace_all(message, &replacements(argument)),
                error("postgres://me@db/shop")
            );
        }
        for public in ["postgres://me@db/shop", "me", "://", "--x=/ip6/::1", "é"] {
            assert_eq!(replacements(public), [], "{public}");
        }
    }
}
