//! References whose names were found in a schema.

use protocol::manifest::ForeignKey;
use tables::{
    rows::Value,
    schema::{Schema, Table},
    values::Type,
};

use super::Foreign;
use crate::{PrivacyError, Problem, input::Row, json::JsonPath};

/// Stands for NULL in a condition. The word itself can be the type of a polymorphic pair.
pub(super) const NULL: &str = "\0";

/// Reference from the rows of one table to a key of another.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Reference {
    pub child: Key,
    /// Key in the parent table, or in each of its partitions.
    pub parents: Vec<Key>,
    pub path: Option<JsonPath>,
    pub when: Vec<(usize, String)>,
    /// Values that the parents have, such as the memberships that have not ended.
    pub(crate) parent_when: Vec<(usize, String)>,
    pub kind: ReferenceKind,
    pub foreign: Option<Foreign>,
    pub is_owned: bool,
    /// The database declares the reference, so each key has one parent.
    pub is_constraint: bool,
    /// A rule removes the values, so the copy does not need the parents.
    pub is_cut: bool,
    /// A row can belong to several tenants through this reference.
    pub(crate) is_joint: bool,
    /// The reference leads from a tenant column to a table that has both tenants and persons.
    pub may_name_person: bool,
    /// A row with malformed JSON has no keys, and stops no round.
    pub(crate) is_lenient: bool,
    /// File and line of a declared reference.
    pub place: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum ReferenceKind {
    /// A foreign key, or a `[[reference]]`.
    #[default]
    Plain,
    /// A line of `[links]`.
    Link,
    /// A key in a link that lists several, so most values have no parent here.
    Alternative,
    /// The `column` of a line of `[owners]`.
    TenantColumn,
    /// Leads from a key to the rows that refer to it, and that own its row.
    Part,
}

/// Columns of a table.
#[derive(Clone, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct Key {
    pub table: usize,
    pub columns: Vec<usize>,
}

impl Reference {
    pub fn new(child: Key, parents: Vec<Key>) -> Self {
        Self {
            child,
            parents,
            path: None,
            when: Vec::new(),
            parent_when: Vec::new(),
            kind: ReferenceKind::Plain,
            foreign: None,
            is_owned: true,
            is_constraint: false,
            is_cut: false,
            is_joint: false,
            may_name_person: false,
            is_lenient: false,
            place: None,
        }
    }

    /// Returns `None` if the database does not contain the rows of the parent.
    pub(super) fn of_constraint(
        schema: &Schema,
        table: &Table,
        foreign: &ForeignKey,
    ) -> Result<Option<Self>, Problem> {
        let parents = schema.named(&schema.syntax.plain_name(&foreign.table));
        if parents.is_empty() {
            return Ok(None);
        }
        let generated = match &foreign.columns[..] {
            [name] => Self::source_of_generated(schema, table, name),
            _ => None,
        };
        let unusable = || {
            Problem::new(
                format!(
                    "cannot follow the foreign key from {} to {}: a column is generated or missing",
                    table.name(),
                    foreign.table
                ),
                format!("pass `--exclude-table {}`", table.name()),
            )
            .about(|origin| origin.table = Some(table.index))
        };
        let key = |table: &Table, names: &[String]| {
            let names = if names.is_empty() {
                &table.description.keys.primary
            } else {
                names
            };
            let columns: Vec<usize> = names
                .iter()
                .filter_map(|name| table.column(name).ok())
                .collect();
            (!columns.is_empty() && columns.len() == foreign.columns.len())
                .then_some(Key {
                    table: table.index,
                    columns,
                })
                .ok_or_else(unusable)
        };
        let parents = parents
            .into_iter()
            .map(|parent| key(parent, &foreign.references));
        let parents = parents.collect::<Result<_, _>>()?;
        if let Some((column, path)) = generated {
            let child = Key {
                table: table.index,
                columns: vec![column],
            };
            return Ok(Some(Self {
                path,
                is_joint: true,
                ..Self::new(child, parents)
            }));
        }
        Ok(Some(Self {
            is_constraint: true,
            is_joint: true,
            ..Self::new(key(table, &foreign.columns)?, parents)
        }))
    }

    /// Returns the column and the place in its JSON, if a generated column only copies a value from there.
    pub(crate) fn source_of_generated(
        schema: &Schema,
        table: &Table,
        name: &str,
    ) -> Option<(usize, Option<JsonPath>)> {
        let mut generated = schema.generated(table);
        let expression = generated
            .find(|one| one.name == name)?
            .expression
            .as_ref()?;
        let column = table.column(expression.json_source()?).ok()?;
        let mut path = String::from("$");
        for text in expression.texts() {
            if let Some(steps) = text.strip_prefix('$') {
                path += steps;
            } else {
                for member in text.trim_matches(['{', '}']).split(',') {
                    path += &format!("[\"{member}\"]");
                }
            }
        }
        Some((column, Some(path.parse().ok()?)))
    }

    /// Returns the end whose types decide which values are equal.
    pub fn key(&self) -> &Key {
        if self.kind == ReferenceKind::Part {
            &self.child
        } else {
            &self.parents[0]
        }
    }

    /// Returns the positions of the child and of all parents.
    pub fn tables(&self) -> impl Iterator<Item = usize> {
        self.parents
            .iter()
            .chain([&self.child])
            .map(|key| key.table)
    }

    /// Returns the part of the key that is a period. A child refers to all parents whose periods overlap its own.
    pub fn period(&self, schema: &Schema) -> Option<usize> {
        let Key { table, columns } = &self.parents[0];
        let is_same = |key: &&Vec<usize>| {
            key.len() == columns.len() && key.iter().all(|own| columns.contains(own))
        };
        let period = schema.tables[*table]
            .temporal_keys
            .iter()
            .find(is_same)?
            .last()?;
        columns.iter().position(|column| column == period)
    }

    /// Returns true if a column of the child is the period, which does not name the parent.
    pub fn is_period(&self, schema: &Schema, column: usize) -> bool {
        self.period(schema)
            .is_some_and(|part| self.child.columns[part] == column)
    }

    /// Returns true for a reference that every row has in whole columns, like a foreign key.
    pub fn is_plain(&self) -> bool {
        self.path.is_none() && self.when.is_empty()
    }

    /// Returns a text such as `orders.user_id -> users`.
    pub fn label(&self, schema: &Schema) -> String {
        let table = &schema.tables[self.child.table];
        let names: Vec<&str> = self
            .child
            .columns
            .iter()
            .map(|&column| table.columns[column].name.as_str())
            .collect();
        let path = self
            .path
            .as_ref()
            .map(|path| format!(" {path}"))
            .unwrap_or_default();
        format!(
            "{}.{}{path} -> {}",
            table.name(),
            names.join("+"),
            schema.tables[self.parents[0].table].name()
        )
    }

    /// Does the same as [`has_values`] for a row of which `read` returns the type and the value of a column.
    pub fn accepts<'a, E>(
        wanted: &[(usize, String)],
        read: impl Fn(usize) -> Result<(&'a Type, Option<Value<'a>>), E>,
    ) -> Result<bool, E> {
        for accepted in wanted.chunk_by(|a, b| a.0 == b.0) {
            let (domain, value) = read(accepted[0].0)?;
            let value = domain.canonical(value.as_ref().map_or(NULL, |value| &value.text));
            if !accepted
                .iter()
                .any(|(_, text)| domain.canonical(text) == value)
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the keys that a row has at the path of this reference.
    pub fn keys_in_json(
        &self,
        row: Row<'_>,
        path: &JsonPath,
    ) -> Result<Vec<Value<'static>>, PrivacyError> {
        let (column, mut keys) = (self.child.columns[0], Vec::new());
        if let Some(value) = row.value(column)?.filter(|value| !value.text.is_empty()) {
            let invalid = || {
                row.error_in(
                    column,
                    Problem::new(
                        "the value is not valid JSON",
                        "correct the row, or limit the reference to other rows with `when`",
                    ),
                )
            };
            let is_array = row.table.columns[column].domain.is_array();
            let found = path.keys(&value.text, is_array, |key| {
                keys.push(key.clone().into_owned())
            });
            if found.is_none() && !self.is_lenient {
                return Err(invalid());
            }
        }
        Ok(keys)
    }
}

/// Returns true if a row has one of the wanted values in each column. The entries of a column follow each other.
pub fn has_values(row: Row<'_>, wanted: &[(usize, String)]) -> Result<bool, PrivacyError> {
    Reference::accepts(wanted, |column| {
        Ok((&row.table.columns[column].domain, row.value(column)?))
    })
}
