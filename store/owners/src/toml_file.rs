//! Reads the files with rules, maps and conventions.

use std::{fmt, fs::File, io, path::Path};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tables::rows::memory;

use crate::{Problem, Reason};

/// Maximum size in bytes of a file with rules, a map or a hierarchy. A draft has about 70 bytes for each column.
const FILE_SIZE_MAX: u64 = 32 << 20;

/// Memory in bytes for each value of such a file while it is parsed.
const VALUE_SIZE: u64 = 400;

pub fn read_file(path: &Path) -> Result<String, Problem> {
    let read = File::open(path).and_then(|file| protocol::text::read(file, FILE_SIZE_MAX as usize));
    let text = read.map_err(|cause| {
        let hint = match cause.kind() {
            io::ErrorKind::NotFound => "check the path",
            io::ErrorKind::PermissionDenied => {
                "run as a user with access, or change the permissions"
            }
            _ => "name a text file in UTF-8",
        };
        Problem::new(format!("cannot read {}: {cause}", path.display()), hint)
            .because(Reason::Unreadable(cause.kind()))
    })?;
    check_memory(path, &text).map(|()| text.to_string())
}

/// Refuses a file whose values do not fit the memory of the process.
fn check_memory(path: &Path, text: &str) -> Result<(), Problem> {
    let values = text
        .bytes()
        .filter(|byte| b",;|\t\n=[".contains(byte))
        .count();
    memory::check(VALUE_SIZE * values as u64).map_err(|cause| {
        Problem::new(
            format!("cannot read {}: {cause}", path.display()),
            memory::HINT,
        )
    })
}

pub fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, Problem> {
    toml_edit::de::from_str(text).map_err(|error| {
        let span = error.span().unwrap_or_default();
        let line = text
            .get(..span.start)
            .unwrap_or_default()
            .matches('\n')
            .count()
            + 1;
        let what = match error.message() {
            "duplicate key" => format!("{} appears twice", text.get(span).unwrap_or_default()),
            message => message.replace('\n', ", "),
        };
        Problem::new(
            format!("line {line}: {what}"),
            "docs/map.md describes maps, and docs/anonymize.md rules for masking",
        )
    })
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(
    untagged,
    expecting = "expected a value of the right type, or a list of such values"
)]
pub enum OneOrMany<T> {
    One(T),
    Many(Vec<T>),
}

impl<T> OneOrMany<T> {
    pub fn as_slice(&self) -> &[T] {
        match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::Many(many) => many,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(
    untagged,
    expecting = "expected a text in quotes, a number, true or false"
)]
pub enum Scalar {
    Text(String),
    Number(serde_json::Number),
    Boolean(bool),
}

impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => text.fmt(f),
            Self::Number(number) => number.fmt(f),
            Self::Boolean(value) => value.fmt(f),
        }
    }
}

/// Reads a text, or a list of texts.
pub(crate) fn one_or_many<'de, D: serde::Deserializer<'de>>(
    value: D,
) -> Result<Vec<String>, D::Error> {
    Ok(OneOrMany::<String>::deserialize(value)?.as_slice().to_vec())
}
