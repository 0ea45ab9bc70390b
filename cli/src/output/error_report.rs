//! Prints errors as text or as JSON.

use std::fmt::Display;

use operations::{Error, text::printable_lines};
use serde::Serialize;

use super::ui::Ui;

#[derive(Serialize)]
struct JsonError<'a> {
    error: &'a str,
    causes: &'a [String],
    hint: Option<&'a str>,
    exit: u8,
    code: &'static str,
    retryable: bool,
}

/// Prints an error to standard error, or with `--json` to standard output.
pub(crate) fn report_error(ui: &Ui, error: &Error) {
    if error.is_broken_pipe() {
        return;
    }
    // If the output is closed, only the exit code can report the error.
    if ui.is_json() {
        let object = JsonError {
            error: error.message(),
            causes: error.causes(),
            hint: error.hint(),
            exit: error.exit_code(),
            code: error.code().name(),
            retryable: error.is_retryable(),
        };
        let _ = ui.print_object("error", &object);
    } else {
        let _ = ui.write_stderr(text(ui, error).as_bytes());
    }
}

/// Escapes control characters: errors quote files, peers and other programs, which must not control the terminal.
fn text(ui: &Ui, error: &Error) -> String {
    let line = |label: &dyn Display, text: &str| format!("{label} {}\n", printable_lines(text));
    let mut out = line(&ui.red("Error:"), error.message());
    match error.causes() {
        [] => {}
        [cause] => out.push_str(&line(&ui.red("Caused by:"), cause)),
        causes => {
            out.push_str(&format!("{}\n", ui.red("Caused by:")));
            for (number, cause) in (1..).zip(causes) {
                out.push_str(&line(&format!("  {number}:"), cause));
            }
        }
    }
    if let Some(hint) = error.hint() {
        out.push_str(&line(&ui.cyan("Hint:"), hint));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("cannot open entry 41")]
    struct Outer(#[source] Inner);
    #[derive(Debug, thiserror::Error)]
    #[error("no identity matches")]
    struct Inner;

    #[test]
    fn prints_error_causes_and_hint() {
        let ui = Ui::plain();
        let one = Error::failed("cannot read")
            .with_cause(&Inner)
            .with_hint("try again");
        assert_eq!(
            text(&ui, &one),
            "Error: cannot read\nCaused by: no identity matches\nHint: try again\n"
        );
        let two = Error::failed("cannot read").with_cause(&Outer(Inner));
        assert_eq!(
            text(&ui, &two),
            "Error: cannot read\nCaused by:\n  1: cannot open entry 41\n  2: no identity matches\n"
        );
    }

    #[test]
    fn escapes_control_characters_except_newlines_and_tabs() {
        let error = Error::failed("a\u{1b}[2J\n\tb")
            .with_cause(&std::io::Error::other("c\r"))
            .with_hint("d\u{9b}");
        assert_eq!(
            text(&Ui::plain(), &error),
            "Error: a\\u{1b}[2J\n\tb\nCaused by: c\\u{d}\nHint: d\\u{9b}\n"
        );
    }

    #[test]
    fn prints_a_bug_with_its_source_location() {
        let bug = Error::bug("cli/src/x.rs:7", Some("a local invariant"));
        assert_eq!(bug.exit_code(), 255);
        let text = text(&Ui::plain(), &bug);
        assert!(
            text.starts_with("Error: this is a bug in souverain, at cli/src/x.rs:7\nCaused by: a local invariant\nHint: "),
            "{text}"
        );
    }
}
