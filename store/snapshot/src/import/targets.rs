//! Targets as the user names them: one for all sources, or one for each source.

use std::{
    ffi::{OsStr, OsString},
    fmt,
};

use protocol::manifest::SourceMeta;
use system::names;

use super::error::ImportError;
use crate::location;

/// Paths or URLs to restore to.
#[derive(Clone, PartialEq, Eq)]
pub enum Targets {
    /// One target. If there are several sources, it is a directory with an entry for each.
    Common(OsString),
    /// Names of sources with their targets. Other sources are not restored.
    BySource(Vec<(String, OsString)>),
}

impl Targets {
    /// Parses one `TARGET`, or any number of `SOURCE=TARGET`.
    ///
    /// # Errors
    /// One of several targets names no source, or a source is named twice.
    pub fn parse(given: &[OsString]) -> Result<Self, ImportError> {
        let mut named: Vec<(String, OsString)> = Vec::new();
        for text in given {
            match split(text) {
                None if given.len() == 1 => return Ok(Self::Common(text.clone())),
                None => return Err(ImportError::UnnamedTarget),
                Some((_, target)) if target == "-" => return Err(ImportError::NamedOutput),
                Some((name, _)) if named.iter().any(|(other, _)| other == name) => {
                    return Err(ImportError::TwoTargets(name.to_owned()));
                }
                Some((name, target)) => named.push((name.to_owned(), target.to_owned())),
            }
        }
        Ok(Self::BySource(named))
    }

    /// Takes a single `dbname=shop` or `service=shop` as the address of a database, unless a source has that name.
    pub(super) fn for_sources(&self, sources: &[SourceMeta]) -> Self {
        if let Self::BySource(named) = self
            && let [(name, target)] = &named[..]
            && ["dbname", "service"].contains(&name.as_str())
            && sources.iter().all(|source| source.name != *name)
        {
            return Self::Common(OsString::from_iter([
                name.as_ref(),
                "=".as_ref(),
                &**target,
            ]));
        }
        self.clone()
    }

    /// Returns the paths and URLs.
    #[must_use]
    pub fn locations(&self) -> Vec<&OsStr> {
        match self {
            Self::Common(target) => vec![target],
            Self::BySource(named) => named.iter().map(|(_, target)| &**target).collect(),
        }
    }

    /// Returns the target that the user gave for a source.
    #[must_use]
    pub fn of(&self, source: &str) -> Option<&OsStr> {
        match self {
            Self::Common(target) => Some(target),
            Self::BySource(named) => Some(&named.iter().find(|(name, _)| name == source)?.1),
        }
    }
}

/// Prints a line for each target, without passwords.
impl fmt::Display for Targets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let redact = |target: &OsStr| location::redact(&target.to_string_lossy());
        let lines: Vec<String> = match self {
            Self::Common(target) => vec![redact(target)],
            Self::BySource(named) => named
                .iter()
                .map(|(name, target)| format!("{name}={}", redact(target)))
                .collect(),
        };
        f.write_str(&lines.join("\n"))
    }
}

impl fmt::Debug for Targets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Targets({self})")
    }
}

/// Splits `SOURCE=TARGET`. Returns `None` if the `=` belongs to a path, a URL, or settings such as `host=db password=x`.
fn split(text: &OsStr) -> Option<(&str, &OsStr)> {
    let bytes = text.as_encoded_bytes();
    let equals = memchr::memchr(b'=', bytes)?;
    let name = std::str::from_utf8(&bytes[..equals]).ok()?;
    let target = names::os_str(&bytes[equals + 1..]);
    let is_url = target.to_str().and_then(location::scheme).is_some();
    let is_path = bytes[equals + 1..].starts_with(b"/") || bytes[equals + 1..].starts_with(b"./");
    let text = text.to_string_lossy();
    let is_address = target.to_str().is_some_and(location::is_connection_string);
    let has_several = location::settings(&text).is_some_and(|pairs| pairs.len() > 1);
    let is_settings = match location::is_connection_string(&text) {
        true => has_several && !is_address || name.contains("password"),
        false => !is_url && !is_path && !is_address && location::may_hold_password(&text),
    };
    (!name.is_empty() && !name.contains(['/', ':']) && !is_settings).then_some((name, target))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_names_of_sources_from_parts_of_targets() {
        for common in [
            "dir",
            "./a=b",
            "postgres:///d?host=/run",
            "sqlite:a=b",
            "=a",
            "host=db password=x",
            "host=/run/pg dbname=shop",
        ] {
            assert_eq!(split(common.as_ref()), None, "{common}");
        }
        let named = split("shop=host=db password=x".as_ref());
        assert_eq!(named, Some(("shop", "host=db password=x".as_ref())));
        let given = ["a=b=c", "shop=postgres://me:secret@db/shop?x=1"].map(OsString::from);
        let targets = Targets::parse(&given).expect("parses");
        assert_eq!(targets.to_string(), "a=b=c\nshop=postgres://me@db/shop");
    }
}
