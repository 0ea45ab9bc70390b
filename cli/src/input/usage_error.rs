//! Converts errors of the argument parser.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use operations::{Error, error::redact};

use crate::{input::exposed::hide_passphrase, output::Ui};

/// Commands of other backup programs, with the command of this one.
const FOREIGN_COMMANDS: [(&str, &str); 4] = [
    ("backup", "export"),
    ("restore", "import"),
    ("snapshots", "list"),
    ("check", "verify"),
];

/// Converts an error of the argument parser, and removes secrets from it.
pub(crate) fn usage_error(mut error: clap::Error, ui: &Ui) -> Error {
    hide_passphrase(&mut error);
    if let Some((given, command)) = foreign_command(&error) {
        return Error::usage(format!("there is no command `{given}`")).with_hint(format!(
            "use `souverain {command}`; `souverain {command} --help` explains it"
        ));
    }
    let converted = convert(&error, ui);
    match is_unnamed_target(&error) {
        true => converted.with_more_hints("name the target with `--into`"),
        false => converted,
    }
}

fn foreign_command(error: &clap::Error) -> Option<(&'static str, &'static str)> {
    let Some(ContextValue::String(given)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    FOREIGN_COMMANDS.into_iter().find(|(name, _)| name == given)
}

/// Returns true for a second positional argument of a command that takes its target from `--into`.
fn is_unnamed_target(error: &clap::Error) -> bool {
    let is_positional = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(argument)) => !argument.starts_with('-'),
        _ => false,
    };
    error.kind() == ErrorKind::UnknownArgument
        && is_positional
        && error.render().to_string().contains("--into <TARGET>")
}

fn convert(error: &clap::Error, ui: &Ui) -> Error {
    if ui.is_json() {
        // Redact before changing whitespace: a password can contain some.
        return from_text(&redact(error.render().to_string()));
    }
    // No colors: the error report escapes all control characters.
    let text = error.render().to_string();
    // Remove clap's own label: the error report adds one.
    let text = text.trim_end();
    Error::usage(text.strip_prefix("error: ").unwrap_or(text))
}

/// Splits the text of clap for scripts: the error in one line, and the advice as a hint.
fn from_text(text: &str) -> Error {
    let line = |paragraph: &str| {
        let words: Vec<_> = paragraph.split_whitespace().collect();
        words.join(" ")
    };
    let mut paragraphs = text.trim().split("\n\n").map(line);
    let first = paragraphs.next().unwrap_or_default();
    let error = Error::usage(first.strip_prefix("error: ").unwrap_or(&first));
    let advice: Vec<_> = paragraphs
        .map(|advice| advice.strip_prefix("tip: ").unwrap_or(&advice).to_owned())
        .collect();
    match advice.as_slice() {
        [] => error,
        advice => error.with_hint(advice.join("; ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_errors_have_one_line_and_a_separate_hint() {
        let error = from_text(
            "error: unexpected argument '--foo' found\n\n  tip: a similar argument exists: '--full'\n\n\
             Usage: souverain export <SOURCE>...\n\nFor more information, try '--help'.\n",
        );
        assert_eq!(error.message(), "unexpected argument '--foo' found");
        assert_eq!(
            error.hint(),
            Some(
                "a similar argument exists: '--full'; Usage: souverain export <SOURCE>...; \
                 For more information, try '--help'."
            )
        );
        let missing = "error: these were not provided:\n  --into <TARGET>\n  <CID>\n";
        assert_eq!(
            from_text(missing).message(),
            "these were not provided: --into <TARGET> <CID>"
        );
    }
}
