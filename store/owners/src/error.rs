//! Errors of selecting and masking rows. They contain no values of the database, except for primary keys.

use std::{
    fmt::{self, Write},
    io,
    path::PathBuf,
};

use snapshot::{home::HomeError, keys::RecipientSealError, source::SourceError, writing::Stopped};
use tables::schema::{MalformedSchema, Table, UnknownName};

#[derive(Debug, thiserror::Error)]
pub enum PrivacyError {
    #[error(transparent)]
    Source(#[from] SourceError),
    /// The map, the rules or the options are malformed, or do not fit the database.
    #[error("{}", problems(.0))]
    Rules(Vec<Problem>),
    #[error(
        "selected rows refer to rows that must be left out (references: {count}):{}",
        list(examples)
    )]
    ForeignRows {
        count: u64,
        examples: Vec<String>,
        /// True if all these references could be set to NULL.
        can_unlink: bool,
    },
    #[error("cannot process row {row} of table {table}: {problem}")]
    Row {
        table: String,
        /// Position in the table, from 1.
        row: u64,
        problem: Problem,
    },
    /// A transformer of the user failed.
    #[error(transparent)]
    Program(Problem),
    #[error(
        "the copy would contain identifiers of the original (occurrences: {count}):{}",
        list(places)
    )]
    Leak { count: u64, places: Vec<String> },
    /// A request of a person cannot be answered, or an erasure cannot be applied.
    #[error(transparent)]
    Subject(Problem),
    /// A tenant cannot be put back, or be added to a database.
    #[error(transparent)]
    PutBack(Problem),
    #[error("cannot {verb} {}", path.display())]
    File {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error(transparent)]
    Home(#[from] HomeError),
    #[error(transparent)]
    Encrypt(#[from] RecipientSealError),
    #[error("cannot use a temporary file")]
    Temporary(#[from] io::Error),
    #[error("the operating system gave no random bytes")]
    Random,
}

/// Something that the user must correct, with advice.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
#[error("{what}")]
pub struct Problem {
    pub what: String,
    pub hint: String,
    pub origin: Box<Origin>,
}

/// Parts of a schema that a problem is about, as far as they are known. A draft corrects its rules by them.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Origin {
    /// Position of a table.
    pub table: Option<usize>,
    /// Positions of the columns whose rules can be the cause.
    pub columns: Vec<usize>,
    pub constraint: Option<String>,
    /// Name of an enumerated type.
    pub enumeration: Option<String>,
    #[serde(skip)]
    reason: Option<Reason>,
}

/// Cause of a problem that programs can act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    NoTenant,
    NoPerson,
    SeveralPersons,
    SeveralTenants,
    NoPersonalColumn,
    NoProgram,
    NoRequest,
    /// A file with rules cannot be opened or read.
    Unreadable(io::ErrorKind),
}

impl Problem {
    #[must_use]
    pub fn reason(&self) -> Option<Reason> {
        self.origin.reason
    }

    pub fn because(self, reason: Reason) -> Self {
        self.about(|origin| origin.reason = Some(reason))
    }

    pub fn new(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            hint: hint.into(),
            origin: Box::default(),
        }
    }

    pub fn about(mut self, describe: impl FnOnce(&mut Origin)) -> Self {
        describe(&mut self.origin);
        self
    }

    /// Puts the name of a column, a table or a file before the message.
    pub fn at(self, place: impl fmt::Display) -> Self {
        Self {
            what: format!("{place}: {}", self.what),
            ..self
        }
    }

    /// Puts the name of a column before the message, and records the column.
    pub fn in_column(self, table: &Table, column: usize) -> Self {
        self.at(table.label(column)).about(|origin| {
            (origin.table, origin.columns) = (Some(table.index), vec![column]);
        })
    }

    /// Describes a name that does not exist, and proposes the most similar one.
    pub fn unknown<'a>(kind: &str, name: &str, known: impl Iterator<Item = &'a str>) -> Self {
        UnknownName::among(kind, name, known).into()
    }
}

impl PrivacyError {
    /// Fails if there are any problems.
    pub fn check(mut problems: Vec<Problem>) -> Result<(), Self> {
        // Each partition of a table has the same problems.
        let mut seen = std::collections::HashSet::new();
        problems.retain(|problem| seen.insert(problem.what.clone()));
        problems
            .is_empty()
            .then_some(())
            .ok_or(Self::Rules(problems))
    }
}

impl From<Problem> for PrivacyError {
    fn from(problem: Problem) -> Self {
        Self::Rules(vec![problem])
    }
}

impl From<UnknownName> for Problem {
    fn from(name: UnknownName) -> Self {
        Self::new(name.what, name.hint)
    }
}

impl From<UnknownName> for PrivacyError {
    fn from(name: UnknownName) -> Self {
        Problem::from(name).into()
    }
}

impl From<Stopped> for PrivacyError {
    fn from(stopped: Stopped) -> Self {
        Self::Source(stopped.into())
    }
}

impl From<PrivacyError> for SourceError {
    fn from(error: PrivacyError) -> Self {
        match error {
            PrivacyError::Source(error) => error,
            error => Self::Rows(Box::new(error)),
        }
    }
}

fn problems(problems: &[Problem]) -> String {
    match problems {
        [problem] => printable(&problem.what),
        _ => format!(
            "the rules have {} problems:{}",
            problems.len(),
            list(problems)
        ),
    }
}

fn list(items: &[impl fmt::Display]) -> String {
    let mut text = String::new();
    for item in items {
        let _ = write!(text, "\n  {}", printable(&item.to_string()));
    }
    text
}

/// Replaces control characters, which names and keys can contain.
pub fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

impl From<MalformedSchema> for PrivacyError {
    fn from(error: MalformedSchema) -> Self {
        Problem::new(error.to_string(), "export the database again").into()
    }
}
