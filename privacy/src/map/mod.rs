//! The map of a database: its references, the tables that are shared or excluded, and those with personal data.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use connectors::{database::Value, tables::TablePattern};
use protocol::manifest::ForeignKey;
use serde::{Deserialize, Serialize};

use crate::{
    PrivacyError, Problem,
    input::Row,
    json::{Json, JsonPath},
    rules::{self, OneOrMany, Scalar},
    schema::{ColumnType, Schema, Table, by_table},
    subject::PersonalTable,
};

/// Facts about a database that its schema does not contain.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Map {
    /// Patterns for tables of which each tenant gets all rows.
    pub shared: Vec<String>,
    /// Patterns for tables that stay empty.
    pub exclude: Vec<String>,
    #[serde(rename = "reference")]
    pub references: Vec<DeclaredReference>,
    /// URL of the database, in the maps of a home. This field and the next ones do not change the selection of a tenant.
    #[serde(skip_serializing)]
    pub database: Option<String>,
    /// Variable that holds the URL with its password.
    #[serde(skip_serializing)]
    pub variable: Option<String>,
    /// Rules for the tables with personal data.
    #[serde(skip_serializing)]
    pub personal: BTreeMap<String, PersonalTable>,
    /// Patterns for tables without personal data.
    #[serde(skip_serializing, rename = "not-personal")]
    pub not_personal: Vec<String>,
}

/// A `[[reference]]` table.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredReference {
    from: OneOrMany<String>,
    to: OneOrMany<String>,
    /// Place of the key, if the column contains JSON.
    path: Option<String>,
    /// Values of other columns in the rows that have this reference.
    #[serde(default)]
    when: BTreeMap<String, Scalar>,
    /// False if a row does not belong to the row that it refers to.
    owned: Option<bool>,
}

/// Reference from the rows of one table to a key of another.
#[derive(Clone, Debug)]
pub(crate) struct Reference {
    pub(crate) child: Key,
    /// Key in the parent table, or in each of its partitions.
    pub(crate) parents: Vec<Key>,
    pub(crate) path: Option<JsonPath>,
    pub(crate) when: Vec<(usize, String)>,
    pub(crate) is_owned: bool,
    /// The database declares the reference, so each key has one parent.
    pub(crate) is_constraint: bool,
    /// A rule removes the values, so the copy does not need the parents.
    pub(crate) is_cut: bool,
}

/// Columns of a table.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    pub(crate) table: usize,
    pub(crate) columns: Vec<usize>,
}

/// Treatment of the rows of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Ordinary,
    Shared,
    Excluded,
}

/// A map whose names were found in a schema.
#[derive(Clone, Debug)]
pub(crate) struct ResolvedMap {
    /// Foreign keys and declared references, except for those of excluded tables.
    pub(crate) references: Vec<Reference>,
    /// Role of each table.
    pub(crate) roles: Vec<Role>,
    /// Messages name rows by their positions, because keys can be personal.
    pub(crate) hides_keys: bool,
}

impl ResolvedMap {
    /// Returns for each table the positions of the references that start at it.
    pub(crate) fn by_child(&self) -> Vec<Vec<usize>> {
        let children = self
            .references
            .iter()
            .map(|reference| [reference.child.table]);
        by_table(self.roles.len(), children)
    }

    /// Returns the columns that references lead to, each with its table.
    pub(crate) fn key_columns(&self) -> BTreeSet<(usize, usize)> {
        let keys = self
            .references
            .iter()
            .flat_map(|reference| &reference.parents);
        keys.flat_map(|key| key.columns.iter().map(|column| (key.table, *column)))
            .collect()
    }
}

impl Map {
    pub fn read(path: &Path) -> Result<Self, PrivacyError> {
        Ok(rules::from_toml(&rules::read_file(path)?)
            .map_err(|problem| problem.at(path.display()))?)
    }

    pub fn extend(&mut self, other: Self) {
        self.shared.extend(other.shared);
        self.exclude.extend(other.exclude);
        self.references.extend(other.references);
    }

    pub(crate) fn resolve(&self, schema: &Schema) -> Result<ResolvedMap, PrivacyError> {
        let roles = self.roles(schema)?;
        let is_included = |table: usize| roles[table] != Role::Excluded;
        let mut references = Vec::new();
        for table in schema
            .tables
            .iter()
            .filter(|table| is_included(table.index))
        {
            if table.is_shadow {
                let name = table.name();
                return Err(Problem::new(
                    format!("cannot select or mask the rows of the virtual table {name}"),
                    format!("pass `--exclude-table {name}`, and create it again after the import"),
                )
                .into());
            }
            for key in &table.description.keys.foreign {
                references.extend(Reference::of_constraint(schema, table, key)?);
            }
        }
        let children = references.iter().map(|reference| [reference.child.table]);
        let mut by_child = by_table(roles.len(), children);
        // A declared reference replaces an equal one.
        let mut references: Vec<Option<Reference>> = references.into_iter().map(Some).collect();
        for declared in &self.references {
            for reference in declared
                .resolve(schema)
                .map_err(|problem| problem.at("[[reference]]"))?
            {
                let is_same = |known: &mut Reference| {
                    (&known.child, &known.parents, &known.path, &known.when)
                        == (
                            &reference.child,
                            &reference.parents,
                            &reference.path,
                            &reference.when,
                        )
                };
                let own = &mut by_child[reference.child.table];
                own.retain(|&known| references[known].take_if(is_same).is_none());
                own.push(references.len());
                references.push(is_included(reference.child.table).then_some(reference));
            }
        }
        Ok(ResolvedMap {
            references: references.into_iter().flatten().collect(),
            roles,
            hides_keys: false,
        })
    }

    fn roles(&self, schema: &Schema) -> Result<Vec<Role>, Problem> {
        let mut roles: Vec<Role> = schema
            .tables
            .iter()
            .map(|table| {
                if table.is_internal {
                    Role::Excluded
                } else {
                    Role::Ordinary
                }
            })
            .collect();
        for (patterns, role) in [
            (&self.shared, Role::Shared),
            (&self.exclude, Role::Excluded),
        ] {
            for text in patterns {
                let named = schema.named(text);
                if !named.is_empty() {
                    named.iter().for_each(|table| roles[table.index] = role);
                    continue;
                }
                let pattern = text
                    .strip_prefix("public.")
                    .unwrap_or(text)
                    .parse::<TablePattern>();
                let is_match = |table: &&Table| {
                    pattern
                        .as_ref()
                        .is_ok_and(|pattern| pattern.matches(&table.names))
                };
                let matching: Vec<&Table> = schema.user_tables().filter(is_match).collect();
                let tables = if matching.is_empty() {
                    schema.find(text)?
                } else {
                    matching
                };
                tables.iter().for_each(|table| roles[table.index] = role);
            }
        }
        Ok(roles)
    }
}

impl DeclaredReference {
    pub(crate) fn resolve(&self, schema: &Schema) -> Result<Vec<Reference>, Problem> {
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
                    ColumnType::Array | ColumnType::Json
                )
            };
            if self.path.is_none() && child.columns.iter().any(is_compound) {
                return Err(Problem::new(
                    format!("{} is not a single value", from[0]),
                    "for JSON, add `path`; references in arrays of PostgreSQL are not supported",
                ));
            }
            let when = self
                .when
                .iter()
                .map(|(column, value)| Ok((table.column(column)?, value.to_string())));
            Ok(Reference {
                child,
                parents: parents.clone(),
                path: self.path.as_deref().map(str::parse).transpose()?,
                when: when.collect::<Result<_, Problem>>()?,
                is_owned: self.owned.unwrap_or(true),
                is_constraint: false,
                is_cut: false,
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

impl Reference {
    /// Returns `None` if the database does not contain the rows of the parent.
    fn of_constraint(
        schema: &Schema,
        table: &Table,
        foreign: &ForeignKey,
    ) -> Result<Option<Self>, Problem> {
        let parents = schema.named(&schema.plain_name(&foreign.table));
        if parents.is_empty() {
            return Ok(None);
        }
        let unusable = || {
            Problem::new(
                format!(
                    "cannot follow the foreign key from {} to {}: a column is generated or missing",
                    table.name(),
                    foreign.table
                ),
                format!("pass `--exclude-table {}`", table.name()),
            )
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
        Ok(Some(Self {
            child: key(table, &foreign.columns)?,
            parents: parents
                .into_iter()
                .map(|parent| key(parent, &foreign.references))
                .collect::<Result<_, _>>()?,
            path: None,
            when: Vec::new(),
            is_owned: true,
            is_constraint: true,
            is_cut: false,
        }))
    }

    /// Returns the positions of the child and of all parents.
    pub(crate) fn tables(&self) -> impl Iterator<Item = usize> {
        self.parents
            .iter()
            .chain([&self.child])
            .map(|key| key.table)
    }

    /// Returns true for a reference that every row has in whole columns, like a foreign key.
    pub(crate) fn is_plain(&self) -> bool {
        self.path.is_none() && self.when.is_empty()
    }

    /// Returns a text such as `orders.user_id -> users`.
    pub(crate) fn label(&self, schema: &Schema) -> String {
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

    /// Returns the keys that a row has at the path of this reference.
    pub(crate) fn keys_in_json(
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
            let json = Json::parse(&value.text).ok_or_else(invalid)?;
            json.scalars(&mut Vec::new(), &mut |place, key| {
                keys.extend(path.matches(place).then(|| key.clone().into_owned()))
            });
        }
        Ok(keys)
    }
}

/// Returns true if a row has these values in these columns.
pub(crate) fn has_values(row: Row<'_>, wanted: &[(usize, String)]) -> Result<bool, PrivacyError> {
    for (column, text) in wanted {
        let domain = &row.table.columns[*column].domain;
        if row
            .value(*column)?
            .is_none_or(|value| domain.canonical(&value.text) != domain.canonical(text))
        {
            return Ok(false);
        }
    }
    Ok(true)
}
