//! `env:NAME` stands for the address of a database in a variable, so that its password is no argument.

use std::{borrow::Cow, ffi::OsStr, path::Path};

use snapshot::{source::SourceError, target::TargetError};

use crate::registry::CONNECTORS;

const PREFIX: &str = "env:";

/// Reason why a variable names no database. It never repeats the value.
#[derive(Debug, thiserror::Error)]
pub enum VariableError {
    #[error("`env:` is not followed by the name of a variable")]
    Malformed,
    #[error("the variable {0} is not set")]
    Missing(String),
    #[error("the variable {0} does not hold the address of a database")]
    Unknown(String),
}

/// Returns the name in `env:NAME`.
#[must_use]
pub fn variable(given: &str) -> Option<&str> {
    given.strip_prefix(PREFIX)
}

/// Replaces `env:NAME` by the address in the variable, unless a file has this name.
pub(crate) fn resolve(given: &OsStr) -> Result<Cow<'_, OsStr>, VariableError> {
    let name = given.to_str().and_then(variable);
    let Some(name) = name.filter(|_| !Path::new(given).exists()) else {
        return Ok(given.into());
    };
    if name.is_empty() || !name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_') {
        return Err(VariableError::Malformed);
    }
    let value = std::env::var_os(name).filter(|value| !value.is_empty());
    let value = value.ok_or_else(|| VariableError::Missing(name.to_owned()))?;
    let found = value
        .to_str()
        .and_then(|value| database_address(value.trim()));
    let found = found.ok_or_else(|| VariableError::Unknown(name.to_owned()))?;
    Ok(Cow::Owned(found.into()))
}

/// Converts the value of a variable.
fn database_address(value: &str) -> Option<String> {
    CONNECTORS
        .iter()
        .find_map(|connector| connector.dbms()?.address_in(value))
}

impl VariableError {
    const WHAT: &str = "cannot read the address from the environment";

    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Malformed => "write the name without `$`, as in env:DATABASE_URL",
            Self::Missing(_) => {
                "export it in the shell, or add it to the service or the timer that runs this command"
            }
            Self::Unknown(_) => {
                "set it to postgres://USER:PASSWORD@HOST/DATABASE, to mysql://… or to sqlite:PATH, without quotes"
            }
        };
        Some(hint.to_owned())
    }
}

impl From<VariableError> for SourceError {
    fn from(error: VariableError) -> Self {
        Self::Database {
            what: VariableError::WHAT.to_owned(),
            hint: error.hint(),
            cause: Box::new(error),
        }
    }
}

impl From<VariableError> for TargetError {
    fn from(error: VariableError) -> Self {
        Self::Database {
            what: VariableError::WHAT.to_owned(),
            hint: error.hint(),
            cause: Box::new(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_sqlite_urls_as_applications_do() {
        for (value, expected) in [
            ("sqlite:/srv/a.db", Some("sqlite:/srv/a.db")),
            ("sqlite:///a%20b.db?timeout=20", Some("sqlite:a b.db")),
            ("sqlite+aiosqlite:////srv/a.db", Some("sqlite:/srv/a.db")),
            ("jdbc:sqlite:a.db", Some("sqlite:a.db")),
            ("sqlite:///:memory:", None),
            ("sqlite://", None),
            ("/srv/files", None),
        ] {
            assert_eq!(database_address(value).as_deref(), expected, "{value}");
        }
    }
}
