//! Tells the user how CSV files were read.

use std::{
    collections::BTreeMap,
    fmt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

use protocol::dialect::Dialect;

use super::Separator;

/// Dialect in which a file was read, and the reasons why it may be the wrong one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub dialect: Dialect,
    /// True if the file has only ASCII, and so shows no encoding.
    pub is_ascii: bool,
    pub doubts: Vec<Doubt>,
}

/// Sign that the user may have meant another reading of a file. Lines count from 1. No doubt contains text of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The lines above the one with this number were skipped as a title.
    SkippedTitle { header: u64 },
    /// The header may be a title, and this later line the header.
    Title { header: u64, separator: Separator },
    /// The user has skipped this line, which looks more like a header than the one below it.
    SkippedHeader { line: u64 },
    /// The header looks like a row.
    HeaderIsData { line: u64 },
    /// This separator also gives a table.
    OtherSeparator(Separator),
    /// Each separator of the first line is followed by a space.
    Spaces,
    /// The last rows have no values.
    EmptyRows(u64),
    /// Rows were filled with NULL, the first of them in this line.
    ShortRows { count: u64, line: u64 },
    /// Columns have no name, and the reader has named them.
    Unnamed(u64),
    /// The user has named an encoding, but the text is valid UTF-8.
    ResemblesUtf8,
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::SkippedTitle { header } => write!(
                f,
                "the text above line {header} looks like a title, and is not in the table; `--skip-lines {}` confirms that, and `--skip-lines 0` keeps it",
                header - 1
            ),
            Self::Title { header, separator } => write!(
                f,
                "the first line was taken as the names of the columns, but may be a title; if the names are in line {header}, \
                 pass `--skip-lines {} --separator {separator}`, and otherwise `--skip-lines 0`",
                header - 1
            ),
            Self::SkippedHeader { line } => write!(
                f,
                "line {line} was skipped, but looks like the names of the columns; check `--skip-lines`"
            ),
            Self::HeaderIsData { line } => write!(
                f,
                "line {line} looks like data, and would become the names of the columns"
            ),
            Self::OtherSeparator(other) => write!(
                f,
                "the separator could also be {other}; `--separator` settles that"
            ),
            Self::Spaces => f.write_str(
                "a space follows each separator, and stays in the values; `--trim` removes it",
            ),
            Self::EmptyRows(1) => f.write_str(
                "the last row has no values, and stays in the table; `--skip-empty-rows` leaves it out",
            ),
            Self::EmptyRows(count) => write!(
                f,
                "the last {count} rows have no values, and stay in the table; `--skip-empty-rows` leaves them out"
            ),
            Self::ShortRows { count, line } => write!(
                f,
                "rows with too few values were filled with NULL: {count}, the first in line {line}; their values may be in the wrong columns"
            ),
            Self::Unnamed(count) => write!(
                f,
                "{count} columns have no name, and are named after their position, as in column_1"
            ),
            Self::ResemblesUtf8 => f.write_str(
                "the text looks like UTF-8, so its accents may be wrong; leave out `--encoding`",
            ),
        }
    }
}

/// Findings of the files that were read to their end. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Findings(Arc<Mutex<BTreeMap<PathBuf, Finding>>>);

impl Findings {
    /// Returns the last finding of each file.
    #[must_use]
    pub fn all(&self) -> BTreeMap<PathBuf, Finding> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.clone()
    }

    pub fn set(&self, path: &Path, finding: Finding) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(path.to_owned(), finding);
    }
}
