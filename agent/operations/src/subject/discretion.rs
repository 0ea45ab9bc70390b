//! Removes the person from errors and warnings that a server stores.

use std::path::PathBuf;

use common::{Error, ErrorCode, error::Shortage};

use super::Who;

const PLACEHOLDER: &str = "[person]";
/// Number of digits below which a value is too common to be replaced: errors have counts and codes.
const DIGITS_MIN: usize = 5;

/// Filter for the texts about one person.
#[derive(Clone)]
pub(super) struct Censor {
    /// Name of the person, in lower case.
    value: String,
    /// Directories of files, each with its slash.
    roots: Vec<String>,
}

impl Censor {
    pub(super) fn new(who: &Who, roots: &[PathBuf]) -> Self {
        let with_slash = |root: &PathBuf| format!("{}/", root.display());
        Self {
            value: who.value().to_lowercase(),
            roots: roots.iter().map(with_slash).collect(),
        }
    }

    pub(super) fn error(&self, error: &Error) -> Error {
        let censored = Error::failed(self.text(&error.to_string())).with_code(error.code());
        match error.hint() {
            Some(hint) => censored.with_hint(self.text(hint)),
            None => censored,
        }
    }

    /// Replaces the name and all e-mail addresses. A text with the path of a file is replaced whole: nothing marks the path's end.
    pub(super) fn text(&self, text: &str) -> String {
        if let Some(root) = self.roots.iter().find(|root| text.contains(*root)) {
            let directory = root.trim_end_matches('/');
            return format!(
                "a file of the person in {directory} cannot be read or deleted; `souverain subject` on the server names it"
            );
        }
        let without_name = self.without_name(text);
        let words = without_name.split(' ');
        let words = words.map(|word| match word.contains('@') && !word.contains("://") {
            true => PLACEHOLDER,
            false => word,
        });
        words.collect::<Vec<_>>().join(" ")
    }

    /// Replaces the name in any case, unless it is part of a longer word.
    fn without_name(&self, text: &str) -> String {
        if self.value.len() < DIGITS_MIN && self.value.bytes().all(|byte| byte.is_ascii_digit()) {
            return text.to_owned();
        }
        let (mut censored, mut rest) = (String::new(), text);
        while let Some(first) = rest.chars().next() {
            let after = (self.strip_name(rest)).filter(|after| {
                !censored.ends_with(char::is_alphanumeric)
                    && !after.starts_with(char::is_alphanumeric)
            });
            match after {
                Some(_) => censored.push_str(PLACEHOLDER),
                None => censored.push(first),
            }
            rest = after.unwrap_or(&rest[first.len_utf8()..]);
        }
        censored
    }

    fn strip_name<'a>(&self, text: &'a str) -> Option<&'a str> {
        let (mut wanted, mut characters) = (&*self.value, text.chars());
        loop {
            for lower in characters.next()?.to_lowercase() {
                wanted = wanted.strip_prefix(lower)?;
            }
            if wanted.is_empty() {
                return Some(characters.as_str());
            }
        }
    }
}

/// Cause of a failure that the sender of a request may know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Cause {
    PersonNotFound,
    SeveralPersons,
    SeveralTenants,
    UnknownColumn,
    UnknownTenant,
    LastOwner,
    DiskFull,
}

impl Cause {
    /// Recognises an error by its code. Any other error is shown to no tenant.
    pub(super) fn of(error: &Error) -> Option<Self> {
        let all = [
            Self::PersonNotFound,
            Self::SeveralPersons,
            Self::SeveralTenants,
            Self::UnknownColumn,
            Self::UnknownTenant,
            Self::LastOwner,
            Self::DiskFull,
        ];
        let is_full = error.shortage() == Some(Shortage::Space);
        all.into_iter()
            .find(|cause| cause.code() == error.code())
            .or(is_full.then_some(Self::DiskFull))
    }

    fn code(self) -> ErrorCode {
        match self {
            Self::PersonNotFound => ErrorCode::NoSuchPerson,
            Self::SeveralPersons => ErrorCode::SeveralPersons,
            Self::SeveralTenants => ErrorCode::SeveralTenants,
            Self::UnknownColumn => ErrorCode::NoSuchColumn,
            Self::UnknownTenant => ErrorCode::NoSuchTenant,
            Self::LastOwner => ErrorCode::LastOwner,
            Self::DiskFull => ErrorCode::DiskFull,
        }
    }

    /// Returns the error in the words of the API. It is the same for all persons, tenants and databases.
    pub(super) fn error(self) -> Error {
        let (error, hint) = match self {
            Self::PersonNotFound => (
                "no database has a row of this person",
                "check the spelling and the tenant; if you hold no data, tell the person",
            ),
            Self::SeveralPersons => (
                "several persons have this name",
                "name one person by the table, the column and the value of the primary key",
            ),
            Self::SeveralTenants => (
                "the person has rows in several tenants",
                "name the tenant that received the request with `tenant` or `tenant_id`, or set `all_tenants`",
            ),
            Self::UnknownColumn => (
                "no table with personal data has this column",
                "name a table that the map lists under `personal`, and one of its columns",
            ),
            Self::UnknownTenant => ("no database has this tenant", "check the id of the tenant"),
            Self::LastOwner => (
                "the person is the last owner or administrator of a tenant that has other members",
                "name another owner in the application, and send the request again",
            ),
            Self::DiskFull => (
                "the disk of the server is full",
                "ask the operator to free space, and send the request again",
            ),
        };
        Error::failed(error).with_code(self.code()).with_hint(hint)
    }
}
