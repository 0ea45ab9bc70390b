//! The `source` lines of a manifest.

use std::{borrow::Cow, fmt};

use serde::{Deserialize, Serialize};

use super::{Legend, Omission, SourceWarning, stream::is_false};
use crate::{dialect::Dialect, selection::Selection};

/// Maximum length of the name of an engine, in bytes.
const ENGINE_LEN_MAX: usize = 32;

/// Kind of a source. Later versions add engines, so readers must accept unknown names.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Engine(Cow<'static, str>);

/// Error for names of engines that are not 1 to 32 lowercase letters and digits.
#[derive(Debug, thiserror::Error)]
#[error("invalid name of an engine")]
pub struct InvalidEngine;

impl Engine {
    /// A directory or a file.
    pub const TREE: Self = Self::named("tree");
    /// A SQLite database.
    pub const SQLITE: Self = Self::named("sqlite");
    /// A PostgreSQL database.
    pub const POSTGRES: Self = Self::named("postgres");
    /// A CSV file.
    pub const CSV: Self = Self::named("csv");
    /// A file with JSON Lines.
    pub const JSONL: Self = Self::named("jsonl");
    /// A JSON file with an array of objects.
    pub const JSON: Self = Self::named("json");

    /// Returns the engine of a connector. `name` must be 1 to 32 lowercase letters and digits.
    #[must_use]
    pub const fn named(name: &'static str) -> Self {
        Self(Cow::Borrowed(name))
    }
}

impl TryFrom<String> for Engine {
    type Error = InvalidEngine;

    fn try_from(name: String) -> Result<Self, InvalidEngine> {
        let is_valid = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
        if !(1..=ENGINE_LEN_MAX).contains(&name.len()) || !name.bytes().all(is_valid) {
            return Err(InvalidEngine);
        }
        Ok(Self(name.into()))
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceMeta {
    pub engine: Engine,
    /// Short name, for example of a directory or a database.
    pub name: String,
    /// Version of the engine, if it has one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub version: Option<String>,
    /// Part of the source that was exported.
    #[serde(skip_serializing_if = "Selection::is_everything", default)]
    pub selection: Selection,
    /// Tenant whose share this is.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub tenant: Option<TenantScope>,
    /// True if rules have replaced values.
    #[serde(skip_serializing_if = "is_false", default)]
    pub masked: bool,
    /// True for the exact state of a tenant before a put-back.
    #[serde(skip_serializing_if = "is_false", default)]
    pub undo: bool,
    /// Parts of the source that could not be exported unchanged, such as files that changed while they were read.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub warnings: Vec<SourceWarning>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub omissions: Vec<Omission>,
    /// SQL statements that restore owners and privileges. They are in no stream, because they need the roles of a server.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub grants: Vec<String>,
    /// Dialect of a CSV file, unless it is the default.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub dialect: Option<Dialect>,
    #[serde(skip_serializing_if = "Legend::is_empty", default)]
    pub legend: Legend,
}

impl SourceMeta {
    /// Describes a source that was exported whole, and without a warning.
    #[must_use]
    pub fn new(engine: Engine, name: impl Into<String>) -> Self {
        Self {
            engine,
            name: name.into(),
            version: None,
            selection: Selection::default(),
            tenant: None,
            masked: false,
            undo: false,
            warnings: Vec::new(),
            omissions: Vec::new(),
            grants: Vec::new(),
            dialect: None,
            legend: Legend::new(),
        }
    }

    /// Describes a part of this source, with none of its warnings.
    #[must_use]
    pub fn part(&self, selection: Selection) -> Self {
        Self {
            version: self.version.clone(),
            selection,
            masked: self.masked,
            ..Self::new(self.engine.clone(), &self.name)
        }
    }
}

/// Tenant that an export has selected. Displays as its rule in the [`Selection`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TenantScope {
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub key: Option<TenantKey>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub schema: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TenantKey {
    /// Name such as `tenants.id` or `tenant_id`.
    pub column: String,
    pub value: String,
}

impl fmt::Display for TenantScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self
            .key
            .iter()
            .map(|key| format!("{}={}", key.column, key.value));
        let schema = self.schema.iter().map(|name| format!("schema {name}"));
        write!(
            f,
            "tenant {}",
            key.chain(schema).collect::<Vec<_>>().join(", ")
        )
    }
}
