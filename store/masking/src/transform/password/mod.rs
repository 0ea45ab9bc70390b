//! Gives accounts a known password, in the format of the hash that each of them has.

mod format;
mod hash;

use std::{
    fmt,
    sync::{Arc, Mutex, PoisonError},
};

use data_encoding::HEXLOWER;
use serde::Deserialize;
use tables::{
    rows::{Value, ValueKind},
    values::{Type, TypeKind},
};
use zeroize::Zeroizing;

pub use self::format::Format;
use super::invalid;
use owners::Problem;

/// Number of hashes after which further costs reuse the hash of another cost. Each can take seconds.
const HASHES_MAX: usize = 32;
/// Maximum length of a password in bytes.
const LEN_MAX: usize = 1024;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Password {
    pub(crate) file: String,
    /// Format for all rows, whatever their value.
    pub(super) format: Option<Format>,
    #[serde(skip)]
    pub(crate) secret: Option<Arc<Secret>>,
}

/// A password with its hashes so far. All rules that name the same file share it.
pub(crate) struct Secret {
    password: Zeroizing<String>,
    hashes: Mutex<Vec<(Format, String)>>,
}

impl Password {
    pub(super) fn apply<'v>(
        &self,
        value: Option<Value<'v>>,
        domain: &Type,
    ) -> Result<Option<Value<'v>>, Problem> {
        let text = value.as_ref().map(|value| &*value.text);
        let text = domain.without_padding(text.unwrap_or_default());
        // Some libraries return a hash as bytes.
        let bytes = text
            .strip_prefix("\\x")
            .and_then(|digits| HEXLOWER.decode(digits.as_bytes()).ok());
        let old = (bytes.as_deref()).map_or(text.into(), String::from_utf8_lossy);
        let new = match &self.format {
            Some(format) => self.hash(format)?,
            None if old.is_empty() => return Ok(value),
            // The rest can be the hash of a locked account.
            None if old.starts_with(['!', '*']) => old[..1].to_owned(),
            None => self.hash(&Format::of(&old).ok_or_else(unknown_format)?)?,
        };
        Ok(Some(
            match bytes.is_some() || domain.kind == TypeKind::Binary {
                true => Value::new(
                    value.map_or(ValueKind::Binary, |value| value.kind),
                    format!("\\x{}", HEXLOWER.encode(new.as_bytes())),
                ),
                false => Value::text(new),
            },
        ))
    }

    fn hash(&self, format: &Format) -> Result<String, Problem> {
        let unread = || invalid("the file with the password was not read");
        let secret = self.secret.as_ref().ok_or_else(unread)?;
        // The other threads wait, so that no hash is computed twice, and only one needs memory.
        let mut hashes = secret.hashes.lock().unwrap_or_else(PoisonError::into_inner);
        let equal = hashes.iter().find(|(known, _)| known == format);
        let similar = || {
            let mut others = hashes.iter().filter(|_| hashes.len() >= HASHES_MAX);
            others.find(|(known, _)| known.scheme == format.scheme)
        };
        if let Some((_, hash)) = equal.or_else(similar) {
            return Ok(hash.clone());
        }
        let hash = hash::compute(format, secret.password.as_bytes())?;
        hashes.push((*format, hash.clone()));
        Ok(hash)
    }
}

impl PartialEq for Password {
    fn eq(&self, other: &Self) -> bool {
        (&self.file, &self.format) == (&other.file, &other.format)
    }
}

impl Secret {
    /// Takes the content of a file with one line.
    pub(crate) fn new(content: String) -> Result<Self, Problem> {
        let mut password = Zeroizing::new(content);
        let len = password.trim_end_matches('\n').len();
        password.truncate(len);
        let what = if password.trim().is_empty() {
            "the file has no password".to_owned()
        } else if password.contains(['\n', '\0']) || len > LEN_MAX {
            format!("the file has more than one line of text, or more than {LEN_MAX} bytes")
        } else {
            let hashes = Mutex::default();
            return Ok(Self { password, hashes });
        };
        Err(Problem::new(what, "write only the password into the file"))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

fn unknown_format() -> Problem {
    Problem::new(
        "the value is not a password hash in a known format",
        "add `format` to the rule, or spare such rows with `when`; docs/anonymize.md lists the formats",
    )
}
