//! Errors of reading CSV.

use std::io;

use protocol::text::TextError;

/// Errors of reading CSV. `line` and `column` count from 1, and `column` counts characters.
#[derive(Debug, thiserror::Error)]
pub enum CsvError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("line {line}, column {column}: {problem}")]
    Malformed {
        line: u64,
        column: u64,
        problem: String,
        /// Option that can settle the problem.
        hint: Option<String>,
    },
    /// The file as a whole is no table, or has more than one reading.
    #[error("{problem}")]
    Unreadable { problem: String, hint: String },
}

impl CsvError {
    pub(super) fn with_hint(mut self, text: impl Into<String>) -> Self {
        if let Self::Malformed { hint, .. } = &mut self {
            *hint = Some(text.into());
        }
        self
    }
}

/// Line and column in a file, from 1.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    pub(super) line: u64,
    pub(super) column: u64,
}

impl Place {
    pub(super) fn start_of(line: u64) -> Self {
        Self { line, column: 1 }
    }

    pub(super) fn error(self, problem: impl Into<String>) -> CsvError {
        CsvError::Malformed {
            line: self.line,
            column: self.column,
            problem: problem.into(),
            hint: None,
        }
    }

    /// Explains an error of the reader of text, which has stopped at this place.
    pub(super) fn explain(self, error: io::Error) -> CsvError {
        let Some(problem) = TextError::of(&error) else {
            return error.into();
        };
        let hint = match problem {
            TextError::Unclear(likely) => format!("name the encoding, as in `--encoding {likely}`, and check the accents; or save the file as \"CSV UTF-8\""),
            TextError::Utf32 => "save the file as \"CSV UTF-8\"".to_owned(),
            TextError::Mixed => "pass `--encoding macintosh`, `cp850` or another one if the whole file has it; otherwise correct this line".to_owned(),
            TextError::Invalid(_) => "the file is damaged here, or joins parts in different encodings: correct this line. \
                `--encoding` helps only if the whole file has another encoding".to_owned(),
        };
        self.error(problem.to_string()).with_hint(hint)
    }
}
