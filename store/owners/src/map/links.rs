//! The `[links]` of a map: references in one line each, which give no ownership.

use std::{collections::BTreeMap, marker::PhantomData};

use serde::{Deserialize, Deserializer, Serialize, de};

use super::{
    DeclaredReference, ReferenceKind,
    owners::{Line, LineVisitor, short_list},
};
use crate::toml_file::{OneOrMany, one_or_many};

/// Target of a column, or of one of its types, that refers to no table.
pub const NO_TABLE: &str = "none";

/// Treatment of a link to a row that the tenant may not get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Foreign {
    /// Sets the link to NULL.
    Unlink,
    /// Leaves the value, which then leads nowhere.
    Keep,
    /// Delivers the keys of the other row, with placeholders in its other columns.
    Key,
    /// Leaves out the row that has the link.
    Omit,
    /// Delivers the row of the other tenant.
    Include,
    Refuse,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(remote = "Self", deny_unknown_fields, default)]
pub struct LinkLine {
    /// Keys, as `TABLE.COLUMN`, of which each value is one.
    #[serde(deserialize_with = "one_or_many")]
    pub to: Vec<String>,
    /// Column with the type of a polymorphic pair.
    #[serde(rename = "type")]
    pub type_column: Option<String>,
    /// Key for each type.
    pub types: BTreeMap<String, String>,
    pub foreign: Option<Foreign>,
}

impl Foreign {
    pub fn word(self) -> &'static str {
        match self {
            Self::Unlink => "unlink",
            Self::Keep => "keep",
            Self::Key => "key",
            Self::Omit => "omit",
            Self::Include => "include",
            Self::Refuse => "refuse",
        }
    }
}

impl LinkLine {
    /// Returns the references of the line for the columns `from`.
    pub(super) fn references(&self, from: &str) -> Vec<DeclaredReference> {
        let kind = if self.to.len() > 1 {
            ReferenceKind::Alternative
        } else {
            ReferenceKind::Link
        };
        let new = |to: &String| {
            let mut reference = DeclaredReference::new(String::new(), String::new());
            reference.from = columns(from);
            reference.to = columns(to);
            reference.kind = kind;
            (to != NO_TABLE).then_some(reference)
        };
        let typed = self
            .types
            .iter()
            .filter_map(|(value, to)| Some(new(to)?.only_when(self.type_column.as_ref()?, value)));
        self.to.iter().filter_map(new).chain(typed).collect()
    }

    /// Returns the value of the line in TOML.
    pub fn to_toml(&self) -> toml_edit::Value {
        if self.type_column.is_none() && self.foreign.is_none() {
            return short_list(&self.to);
        }
        let mut table = toml_edit::InlineTable::new();
        table.extend((!self.to.is_empty()).then(|| ("to", short_list(&self.to))));
        if let Some(column) = &self.type_column {
            table.insert("type", column.into());
            table.insert("types", self.types.iter().collect());
        }
        table.extend(self.foreign.map(|foreign| ("foreign", foreign.word())));
        table.into()
    }
}

/// Splits a name such as `items.shop_id+order_id`.
pub(super) fn columns(name: &str) -> OneOrMany<String> {
    match name.rsplit_once('.') {
        Some((table, names)) if names.contains('+') => OneOrMany::Many(
            names
                .split('+')
                .map(|column| format!("{table}.{column}"))
                .collect(),
        ),
        _ => OneOrMany::One(name.to_owned()),
    }
}

impl Line for LinkLine {
    const EXPECTED: &str = "a key such as \"users.id\", a list of keys, \"none\", or a table such as { foreign = \"unlink\" }";

    fn from_words<E: de::Error>(to: Vec<String>) -> Result<Self, E> {
        if to.is_empty() || to.iter().any(|key| key != NO_TABLE && !key.contains('.')) {
            return Err(E::custom(format!("expected {}", Self::EXPECTED)));
        }
        Ok(Self {
            to,
            ..Self::default()
        })
    }

    fn from_table<'de, D: Deserializer<'de>>(table: D) -> Result<Self, D::Error> {
        let line = Self::deserialize(table)?;
        let fits = if line.type_column.is_some() {
            line.to.is_empty()
        } else {
            line.types.is_empty()
        };
        if !fits || line == Self::default() {
            return Err(de::Error::custom(
                "a link has `to`, or `type` with `types`, or only `foreign`",
            ));
        }
        Ok(line)
    }
}

impl<'de> Deserialize<'de> for LinkLine {
    fn deserialize<D: Deserializer<'de>>(line: D) -> Result<Self, D::Error> {
        line.deserialize_any(LineVisitor(PhantomData))
    }
}

impl Serialize for LinkLine {
    fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, out)
    }
}
