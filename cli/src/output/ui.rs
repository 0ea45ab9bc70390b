//! Prints results to standard output, and everything else to standard error.

use std::{
    borrow::Cow,
    ffi::OsString,
    fmt,
    io::{self, IsTerminal, Write},
    sync::{Arc, OnceLock},
};

use indicatif::MultiProgress;
use operations::{
    Error, Observer, Step, Warning, error::without_cache, shared_state, text::printable_lines,
};
use serde::Serialize;
use snapshot::{keys::Prompt, progress::Progress};
use system::names;
use zeroize::Zeroizing;

use super::{ProgressBar, options::OutputOptions, terminal_prompt};

/// Version of the JSON objects, printed as `v`.
const JSON_VERSION: u8 = 1;

/// Output settings. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Ui {
    json: bool,
    job: bool,
    quiet: bool,
    color: bool,
    progress: bool,
    bars: MultiProgress,
    state_options: Arc<OnceLock<String>>,
}

#[derive(Serialize)]
struct Object<'a, T> {
    v: u8,
    #[serde(rename = "type")]
    kind: &'a str,
    #[serde(flatten)]
    body: &'a T,
}

#[derive(Serialize)]
struct WarningObject<'a> {
    warning: &'a str,
    code: &'a str,
}

impl Ui {
    /// Reads the settings that are needed to print usage errors, before the arguments are parsed.
    pub(crate) fn from_raw_arguments(arguments: impl Iterator<Item = OsString>) -> Self {
        let json = arguments
            .skip(1)
            .take_while(|word| word != "--")
            .any(|word| word == "--json");
        let color = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        Self {
            json,
            job: false,
            quiet: false,
            color: color && stderr_is_terminal(),
            progress: false,
            bars: MultiProgress::new(),
            state_options: Arc::default(),
        }
    }

    /// Returns settings for text without colours.
    #[cfg(test)]
    pub(crate) fn plain() -> Self {
        Self {
            color: false,
            ..Self::from_raw_arguments(std::iter::empty())
        }
    }

    /// Shows progress bars even if standard error is not a terminal.
    #[cfg(test)]
    pub(crate) fn with_progress(self) -> Self {
        Self {
            progress: true,
            ..self
        }
    }

    /// Applies the parsed options.
    pub(crate) fn with_options(self, options: &OutputOptions) -> Self {
        let hides_progress = options.no_progress || options.quiet || options.json;
        Self {
            json: options.json,
            job: options.job.is_some(),
            quiet: options.quiet,
            progress: stderr_is_terminal() && !hides_progress,
            ..self
        }
    }

    /// Adds options to each printed command that names a home in the shared state.
    pub(crate) fn repeat_in_hints(&self, options: String) {
        self.state_options.get_or_init(|| options);
    }

    /// Returns true if `souverain serve` reads the output.
    pub(crate) fn is_job(&self) -> bool {
        self.job
    }

    pub(crate) fn is_json(&self) -> bool {
        self.json
    }

    /// Returns true if only text results were asked for. JSON objects are always complete.
    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet && !self.json
    }

    /// Fails if standard output is not suitable for a binary file: with `--json`, or on a terminal.
    pub(crate) fn require_binary_stdout(&self) -> Result<(), Error> {
        if self.json {
            return Err(
                Error::usage("cannot write both JSON and a CAR file to standard output")
                    .with_hint("pass the path of a new file instead of `-`"),
            );
        }
        if io::stdout().is_terminal() {
            return Err(
                Error::usage("cannot write a CAR file to the terminal: it is binary").with_hint(
                    "pass the path of a new file instead of `-`, or redirect the output",
                ),
            );
        }
        Ok(())
    }

    pub(crate) fn shows_progress(&self) -> bool {
        self.progress
    }

    pub(crate) fn bars(&self) -> &MultiProgress {
        &self.bars
    }

    /// Prints a result: one or more lines of text, or one JSON object.
    pub(crate) fn print_result<T: Serialize>(
        &self,
        kind: &str,
        body: &T,
        text: impl fmt::Display,
    ) -> Result<(), Error> {
        let mut bytes = Vec::new();
        self.write_result(&mut bytes, kind, body, text)?;
        self.print_raw(&bytes)
    }

    /// Appends a result to `out`, in the form of [`Ui::print_result`].
    pub(super) fn write_result<T: Serialize>(
        &self,
        out: &mut Vec<u8>,
        kind: &str,
        body: &T,
        text: impl fmt::Display,
    ) -> Result<(), Error> {
        let start = out.len();
        if self.json {
            write_object(out, kind, body)?;
        } else {
            writeln!(out, "{text}")?;
        }
        if let Cow::Owned(shown) = self.with_shown_paths(&out[start..]) {
            out.truncate(start);
            out.extend(shown);
        }
        Ok(())
    }

    /// Prints one JSON object per line.
    pub(crate) fn print_object<T: Serialize>(&self, kind: &str, body: &T) -> Result<(), Error> {
        let mut line = Vec::new();
        write_object(&mut line, kind, body)?;
        self.print_raw(&self.with_shown_paths(&line))
    }

    /// Prints bytes to standard output as they are.
    pub(crate) fn print_raw(&self, bytes: &[u8]) -> Result<(), Error> {
        self.bars.suspend(|| {
            let mut out = io::stdout().lock();
            out.write_all(bytes)?;
            out.flush()
        })?;
        Ok(())
    }

    /// Prints a remark to standard error, except with `--quiet` or `--json`.
    pub(crate) fn note(&self, text: impl fmt::Display) {
        if !self.quiet && !self.json {
            // The command still succeeds if standard error is closed.
            let _ = self.write_stderr(format!("{text}\n").as_bytes());
        }
    }

    /// Writes to standard error without damaging the progress bars.
    pub(crate) fn write_stderr(&self, bytes: &[u8]) -> io::Result<()> {
        self.bars
            .suspend(|| io::stderr().lock().write_all(&self.with_shown_paths(bytes)))
    }

    pub(crate) fn color_on_stderr(&self) -> bool {
        self.color
    }

    pub(crate) fn red(&self, text: &str) -> String {
        self.colored("1;31", text)
    }

    pub(crate) fn yellow(&self, text: &str) -> String {
        self.colored("1;33", text)
    }

    pub(crate) fn cyan(&self, text: &str) -> String {
        self.colored("1;36", text)
    }

    /// Replaces the directory that caches a shared state, which ends with this process, and the prefixes of paths on Windows.
    fn with_shown_paths<'a>(&self, text: &'a [u8]) -> Cow<'a, [u8]> {
        if !shared_state::is_used() {
            return names::with_plain_paths(text);
        }
        let command =
            |options: &str| format!("souverain {options}--home {}", shared_state::PORTABLE_ROOT);
        let options = self.state_options.get().map_or("", String::as_str);
        let shown = without_cache(String::from_utf8_lossy(text).into_owned());
        shown
            .replace(&command(""), &command(options))
            .into_bytes()
            .into()
    }

    fn colored(&self, code: &str, text: &str) -> String {
        if self.color {
            format!("\x1b[{code}m{text}\x1b[0m")
        } else {
            text.to_owned()
        }
    }
}

impl Observer for Ui {
    fn warning(&self, Warning { code, text, .. }: &Warning) -> Result<(), Error> {
        if self.json {
            return self.print_object(
                "warning",
                &WarningObject {
                    warning: text,
                    code,
                },
            );
        }
        let line = format!("{} {}\n", self.yellow("Warning:"), printable_lines(text));
        Ok(self.write_stderr(line.as_bytes())?)
    }

    fn note(&self, text: &str) {
        self.note(text);
    }

    fn step(&self, name: &'static str, progress: &Progress) -> Step {
        Box::new(ProgressBar::start(self, name, progress))
    }

    fn prompt(&self) -> Arc<dyn Prompt> {
        terminal_prompt(self)
    }

    fn passphrase(&self, question: &str) -> io::Result<Zeroizing<String>> {
        rpassword::prompt_password(question).map(Zeroizing::new)
    }
}

fn write_object<T: Serialize>(out: &mut Vec<u8>, kind: &str, body: &T) -> Result<(), Error> {
    let object = Object {
        v: JSON_VERSION,
        kind,
        body,
    };
    serde_json::to_writer(&mut *out, &object).map_err(io::Error::from)?;
    out.push(b'\n');
    Ok(())
}

pub(crate) fn stderr_is_terminal() -> bool {
    io::stderr().is_terminal()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn raw(words: &[&str]) -> Ui {
        Ui::from_raw_arguments(words.iter().map(OsString::from))
    }

    #[test]
    fn finds_json_option_in_raw_arguments() {
        assert!(raw(&["souverain", "nonsense", "--json"]).is_json());
        assert!(!raw(&["souverain", "get", "--", "--json"]).is_json());
        assert!(!raw(&["--json"]).is_json());
    }
}
