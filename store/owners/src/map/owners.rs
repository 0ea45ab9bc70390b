//! The `[owners]` of a map: one line for each table. `docs/owners.md` describes the keys.

use std::{collections::BTreeMap, fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{self, IntoDeserializer, value::MapAccessDeserializer},
};
use tables::schema::Table;

use super::reference::NULL;
use crate::{
    Problem,
    toml_file::{OneOrMany, Scalar, one_or_many},
};

/// Accepted values of each column.
type Values = BTreeMap<String, Vec<String>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Owner {
    #[default]
    Tenant,
    Everybody,
    Person,
    Operator,
}

/// Meaning of a row without a tenant, in a table of tenants' rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Missing {
    Personal,
    Operator,
    Orphaned,
    /// Each tenant gets the row.
    BuiltIn,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(
    remote = "Self",
    deny_unknown_fields,
    default,
    rename_all = "kebab-case"
)]
pub struct OwnerLine {
    pub owner: Owner,
    /// Column with the key of the tenant. It outranks `via` and `part_of`.
    pub column: Option<String>,
    /// Place of the key, if that column has JSON.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Values of the tenants in a table whose other rows are persons.
    #[serde(deserialize_with = "values", skip_serializing_if = "Values::is_empty")]
    pub when: Values,
    /// Value of that column, such as 0, that means the same as NULL.
    pub no_tenant: Option<String>,
    /// Columns that refer to the owning row.
    #[serde(deserialize_with = "one_or_many")]
    pub via: Vec<String>,
    /// Columns of the owning rows, as `TABLE.COLUMN`, that refer to this one.
    #[serde(deserialize_with = "one_or_many")]
    pub part_of: Vec<String>,
    /// Columns of memberships, as `TABLE.COLUMN`, that refer to a person.
    #[serde(deserialize_with = "one_or_many")]
    pub members: Vec<String>,
    /// Values of the memberships that have not ended.
    #[serde(deserialize_with = "values", skip_serializing_if = "Values::is_empty")]
    pub members_when: Values,
    /// A row with several tenants goes to each of them.
    pub joint: bool,
    pub missing: Option<Missing>,
    /// Columns that a tenant gets of a row that it refers to, but does not own.
    pub columns: Option<Vec<String>>,
    /// The application deletes rows routinely, so fewer rows are no sign of a loss.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub purged: bool,
}

impl Owner {
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Tenant => "tenant",
            Self::Everybody => "everybody",
            Self::Person => "person",
            Self::Operator => "operator",
        }
    }
}

impl Missing {
    pub fn word(self) -> &'static str {
        match self {
            Self::Personal => "personal",
            Self::Operator => "operator",
            Self::Orphaned => "orphaned",
            Self::BuiltIn => "built-in",
        }
    }
}

impl From<Owner> for OwnerLine {
    fn from(owner: Owner) -> Self {
        Self {
            owner,
            ..Self::default()
        }
    }
}

impl OwnerLine {
    /// Stands for NULL in `when` and `members_when`.
    pub const NULL: &str = "NULL";

    /// Returns true if rows of the table are persons, or theirs.
    #[must_use]
    pub fn has_persons(&self) -> bool {
        self.owner == Owner::Person || !self.when.is_empty()
    }

    /// Returns a condition for [`has_values`](super::has_values).
    pub fn condition(values: &Values, table: &Table) -> Result<Vec<(usize, String)>, Problem> {
        let mut wanted = Vec::new();
        for (name, accepted) in values {
            let column = table.column(name)?;
            for text in accepted {
                // Engines and frameworks spell truth values differently.
                let spellings: &[&str] = match text.as_str() {
                    Self::NULL => &[NULL],
                    "true" => &["true", "t", "1"],
                    "false" => &["false", "f", "0"],
                    text => &[text],
                };
                wanted.extend(spellings.iter().map(|&text| (column, text.to_owned())));
            }
        }
        Ok(wanted)
    }

    /// Returns the value of the line in TOML.
    pub fn to_toml(&self) -> toml_edit::Value {
        if *self == self.owner.into() {
            return self.owner.word().into();
        }
        let mut table = toml_edit::InlineTable::new();
        table.extend((self.owner != Owner::Tenant).then(|| ("owner", self.owner.word())));
        table.extend(self.column.iter().map(|name| ("column", name)));
        table.extend(self.path.iter().map(|path| ("path", path)));
        table.extend(values_to_toml(&self.when).map(|values| ("when", values)));
        table.extend(self.no_tenant.iter().map(|value| ("no-tenant", value)));
        for (key, names) in [
            ("via", &self.via),
            ("part-of", &self.part_of),
            ("members", &self.members),
        ] {
            table.extend((!names.is_empty()).then(|| (key, short_list(names))));
        }
        table.extend(values_to_toml(&self.members_when).map(|values| ("members-when", values)));
        table.extend(self.joint.then_some(("joint", true)));
        table.extend(self.missing.map(|missing| ("missing", missing.word())));
        table.extend(
            self.columns
                .iter()
                .map(|names| ("columns", toml_edit::Value::from_iter(names))),
        );
        table.extend(self.purged.then_some(("purged", true)));
        table.into()
    }

    fn contradiction(&self) -> Option<&'static str> {
        let has_way = self.column.is_some() || !self.via.is_empty() || !self.part_of.is_empty();
        if self.owner == Owner::Tenant && !has_way {
            Some(
                "a table of tenants' rows needs `column`, `via` or `part-of`; another table needs `owner`",
            )
        } else if self.owner != Owner::Tenant && (has_way || self.joint || self.missing.is_some()) {
            Some(
                "`column`, `via`, `part-of`, `joint` and `missing` are only for the rows of tenants: remove them, or `owner`",
            )
        } else if self.column.is_none()
            && (self.no_tenant.is_some() || self.path.is_some() || !self.when.is_empty())
        {
            Some("`no-tenant`, `path` and `when` need `column`")
        } else if !self.when.is_empty() && self.missing.is_some() {
            Some("the rows that `when` leaves out are persons: remove `missing`")
        } else if !self.has_persons() && !self.members.is_empty() {
            Some("`members` needs `owner = \"person\"`, or `when`")
        } else if self.members.is_empty() && !self.members_when.is_empty() {
            Some("`members-when` needs `members`")
        } else if self.owner == Owner::Everybody && self.columns.is_some() {
            Some("a table for everybody has no `columns`: list the other columns in `withhold`")
        } else {
            None
        }
    }
}

fn values<'de, D: Deserializer<'de>>(table: D) -> Result<Values, D::Error> {
    let mut values = Values::new();
    for (name, accepted) in BTreeMap::<String, OneOrMany<Scalar>>::deserialize(table)? {
        let accepted = accepted.as_slice();
        if accepted.is_empty() {
            return Err(de::Error::custom(format!("{name} has no value")));
        }
        values.insert(name, accepted.iter().map(Scalar::to_string).collect());
    }
    Ok(values)
}

fn values_to_toml(values: &Values) -> Option<toml_edit::Value> {
    let scalar = |text: &String| match (text.parse::<i64>(), text.parse::<bool>()) {
        (Ok(number), _) if number.to_string() == *text => number.into(),
        (_, Ok(truth)) => truth.into(),
        _ => toml_edit::Value::from(text),
    };
    let entries = values.iter().map(|(name, accepted)| match &accepted[..] {
        [only] => (name, scalar(only)),
        all => (name, all.iter().map(scalar).collect()),
    });
    (!values.is_empty()).then(|| entries.collect())
}

/// Returns a single name without brackets.
pub(super) fn short_list(names: &[String]) -> toml_edit::Value {
    match names {
        [only] => only.into(),
        all => all.iter().collect(),
    }
}

/// Line whose value is a table, or a short form of one.
pub(super) trait Line: Sized {
    const EXPECTED: &str;

    fn from_words<E: de::Error>(words: Vec<String>) -> Result<Self, E>;

    fn from_table<'de, D: Deserializer<'de>>(table: D) -> Result<Self, D::Error>;
}

/// Reads a [`Line`]. An untagged enum would not name a misspelled key.
pub(super) struct LineVisitor<T>(pub(super) PhantomData<T>);

impl<'de, T: Line> de::Visitor<'de> for LineVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(T::EXPECTED)
    }

    fn visit_str<E: de::Error>(self, word: &str) -> Result<T, E> {
        T::from_words(vec![word.to_owned()])
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, list: A) -> Result<T, A::Error> {
        T::from_words(Vec::deserialize(de::value::SeqAccessDeserializer::new(
            list,
        ))?)
    }

    fn visit_map<A: de::MapAccess<'de>>(self, table: A) -> Result<T, A::Error> {
        T::from_table(MapAccessDeserializer::new(table))
    }
}

impl Line for OwnerLine {
    const EXPECTED: &str =
        "\"everybody\", \"person\", \"operator\", or keys such as { column = \"tenant_id\" }";

    fn from_words<E: de::Error>(words: Vec<String>) -> Result<Self, E> {
        let owner = Owner::deserialize(IntoDeserializer::<E>::into_deserializer(words.join(", ")));
        let owner = owner.ok().filter(|owner| *owner != Owner::Tenant);
        owner
            .map(Self::from)
            .ok_or_else(|| E::custom(format!("expected {}", Self::EXPECTED)))
    }

    fn from_table<'de, D: Deserializer<'de>>(table: D) -> Result<Self, D::Error> {
        let line = Self::deserialize(table)?;
        line.contradiction()
            .map_or(Ok(line), |text| Err(de::Error::custom(text)))
    }
}

impl<'de> Deserialize<'de> for OwnerLine {
    fn deserialize<D: Deserializer<'de>>(line: D) -> Result<Self, D::Error> {
        line.deserialize_any(LineVisitor(PhantomData))
    }
}

impl Serialize for OwnerLine {
    fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, out)
    }
}
