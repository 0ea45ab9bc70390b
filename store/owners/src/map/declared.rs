//! References that a map declares.

use std::{collections::BTreeMap, fmt::Write};

use serde::{Deserialize, Serialize};
use tables::{schema::Schema, values::TypeKind};
use toml_edit::ser::ValueSerializer;

use super::{Key, Reference, ReferenceKind};
use crate::{
    Problem,
    error::printable,
    json::JsonPath,
    toml_file::{OneOrMany, Scalar},
};

/// A `[[reference]]` table.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredReference {
    pub from: OneOrMany<String>,
    pub to: OneOrMany<String>,
    /// Place of the key, if the column contains JSON.
    pub(super) path: Option<String>,
    /// Values of other columns in the rows that have this reference.
    #[serde(default)]
    when: BTreeMap<String, Scalar>,
    /// False if a row does not belong to the row that it refers to.
    pub owned: Option<bool>,
    /// True if this reference may give a row to a second tenant.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) joint: bool,
    #[serde(skip)]
    pub kind: ReferenceKind,
    /// File and line.
    #[serde(skip)]
    pub(super) place: Option<String>,
}

impl DeclaredReference {
    /// Returns a reference from one `TABLE.COLUMN` to another.
    pub fn new(from: String, to: String) -> Self {
        Self {
            from: OneOrMany::One(from),
            to: OneOrMany::One(to),
            path: None,
            when: BTreeMap::new(),
            owned: None,
            joint: false,
            kind: ReferenceKind::Plain,
            place: None,
        }
    }

    /// Limits the reference to the rows with a value in a column.
    pub(crate) fn only_when(mut self, column: &str, value: &str) -> Self {
        let value = Scalar::Text(value.to_owned());
        self.when.insert(column.to_owned(), value);
        self
    }

    pub fn has_condition(&self) -> bool {
        !self.when.is_empty()
    }

    /// Encodes a `[[reference]]` table, which begins with an empty line. An empty reason gives no comment.
    pub fn to_toml(&self, reason: &str) -> String {
        let mut text = match reason {
            "" => "\n[[reference]]\n".to_owned(),
            _ => format!("\n[[reference]]  # {}\n", printable(reason)),
        };
        for (key, value) in &self.to_inline() {
            let _ = writeln!(text, "{key} = {}", value.to_string().trim());
        }
        text
    }

    pub fn to_inline(&self) -> toml_edit::InlineTable {
        let Ok(toml_edit::Value::InlineTable(mut table)) = self.serialize(ValueSerializer::new())
        else {
            unreachable!("a reference is a table of TOML");
        };
        table.retain(|key, _| key != "when" || !self.when.is_empty());
        table
    }

    /// Puts the line of the reference before a problem.
    pub fn locate(&self, problem: Problem) -> Problem {
        let problem = problem.at(if self.kind == ReferenceKind::Plain {
            "[[reference]]"
        } else {
            "[links]"
        });
        match &self.place {
            Some(place) => problem.at(place),
            None => problem,
        }
    }

    pub fn resolve(&self, schema: &Schema) -> Result<Vec<Reference>, Problem> {
        let (from, to) = (self.from.as_slice(), self.to.as_slice());
        if from.is_empty() || from.len() != to.len() || (self.path.is_some() && from.len() > 1) {
            return Err(Problem::new(
                "`from` and `to` do not fit each other",
                "name the same number of columns in both; with `path`, name one",
            ));
        }
        let parents = keys(schema, to)?;
        let reference = |child: Key| {
            let table = &schema.tables[child.table];
            let is_compound = |column: &usize| {
                matches!(
                    table.columns[*column].domain.kind,
                    TypeKind::Array(_) | TypeKind::Json
                )
            };
            let mut path = self.path.as_deref().map(str::parse).transpose()?;
            if path.is_none() && child.columns.iter().any(is_compound) {
                if self.kind != ReferenceKind::TenantColumn {
                    return Err(Problem::new(
                        format!("{} is not a single value", from[0]),
                        "for JSON, add `path`; an array of PostgreSQL can only be the `column` of a line of [owners]",
                    ));
                }
                path = Some(JsonPath::default());
            }
            let when = self
                .when
                .iter()
                .map(|(column, value)| Ok((table.column(column)?, value.to_string())));
            Ok(Reference {
                kind: self.kind,
                path,
                when: when.collect::<Result<_, Problem>>()?,
                is_owned: self.owned.unwrap_or(true),

                is_joint: self.joint,
                place: self.place.clone(),
                ..Reference::new(child, parents.clone())
            })
        };
        keys(schema, from)?.into_iter().map(reference).collect()
    }
}

/// Returns the key with columns such as `orders.id`, in each partition.
fn keys(schema: &Schema, names: &[String]) -> Result<Vec<Key>, Problem> {
    let mut columns: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for name in names {
        for (table, column) in schema.find_column(name)? {
            columns.entry(table.index).or_default().push(column);
        }
    }
    match columns.values().all(|found| found.len() == names.len()) {
        true => Ok(columns
            .into_iter()
            .map(|(table, columns)| Key { table, columns })
            .collect()),
        false => Err(Problem::new(
            format!("{} are in different tables", names.join(" and ")),
            "write one reference for each table",
        )),
    }
}
