//! The map of a database: its references, the tables that are shared or excluded, and those with personal data.

mod check;
mod declared;
mod personal;
mod places;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::Path,
};

use protocol::manifest::ForeignKey;
use serde::{Deserialize, Serialize};
use tables::{
    rows::Value,
    schema::{Schema, Table},
};

pub use self::declared::DeclaredReference;
pub use self::personal::PersonalTable;
pub(crate) use self::personal::Treatment;
pub use self::places::Places;
use crate::{
    PrivacyError, Problem,
    input::Row,
    json::{Json, JsonPath},
    schema::by_table,
    toml_file,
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
    /// Patterns for the tables of frameworks, which are shared, have no personal data, and are never masked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub framework: Vec<String>,
    /// Columns that have the name of a tenant column, but name no tenant.
    #[serde(skip_serializing_if = "Vec::is_empty", rename = "not-tenant")]
    pub not_tenant: Vec<String>,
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
    /// Column that names the tenants, as `--tenant` takes it.
    #[serde(skip_serializing)]
    pub tenant: Option<String>,
    /// Columns with secrets, besides those that their names show.
    #[serde(skip_serializing)]
    pub secret: Vec<String>,
    #[serde(skip_serializing, rename = "not-secret")]
    pub not_secret: Vec<String>,
    /// Patterns for the files of persons.
    #[serde(skip_serializing)]
    pub files: Vec<String>,
    /// Tables and columns that a draft could not decide.
    #[serde(skip_serializing)]
    pub open: Vec<String>,
    #[serde(skip)]
    pub places: Places,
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
    /// A row can belong to several tenants through this reference.
    pub(crate) is_joint: bool,
    /// File and line of a declared reference.
    pub(crate) place: Option<String>,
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
        Self::parse(&toml_file::read_file(path)?, path)
    }

    /// Parses the text of the file at `path`.
    pub(crate) fn parse(text: &str, path: &Path) -> Result<Self, PrivacyError> {
        let mut map: Self =
            toml_file::from_toml(text).map_err(|problem| problem.at(path.display()))?;
        map.record_lines(text, &path.display().to_string());
        Ok(map)
    }

    pub fn extend(&mut self, other: Self) {
        self.shared.extend(other.shared);
        self.exclude.extend(other.exclude);
        self.references.extend(other.references);
        self.framework.extend(other.framework);
        self.not_tenant.extend(other.not_tenant);
        self.personal.extend(other.personal);
        self.not_personal.extend(other.not_personal);
        self.tenant = other.tenant.or(self.tenant.take());
        self.secret.extend(other.secret);
        self.not_secret.extend(other.not_secret);
        self.files.extend(other.files);
        self.open.extend(other.open);
        self.places.extend(other.places);
    }

    /// Finds the names of the map in a schema, and fails if the map does not fit it.
    pub(crate) fn resolve(&self, schema: &Schema) -> Result<ResolvedMap, PrivacyError> {
        let resolved = self.with_roles(schema, self.roles(schema)?)?;
        self.check(schema)?;
        Ok(resolved)
    }

    /// Returns the references between all tables, whatever their roles. Leaves out foreign keys that it cannot follow.
    pub(crate) fn all_references(&self, schema: &Schema) -> Result<ResolvedMap, PrivacyError> {
        let role = |table: &Table| match table.is_internal || table.is_shadow {
            true => Role::Excluded,
            false => Role::Ordinary,
        };
        let roles: Vec<Role> = schema.tables.iter().map(role).collect();
        let constraints = constraints(schema, &roles).filter_map(Result::ok).collect();
        self.with_constraints(schema, roles, constraints)
    }

    pub(crate) fn with_roles(
        &self,
        schema: &Schema,
        roles: Vec<Role>,
    ) -> Result<ResolvedMap, PrivacyError> {
        let constraints = constraints(schema, &roles).collect::<Result<_, _>>()?;
        self.with_constraints(schema, roles, constraints)
    }

    fn with_constraints(
        &self,
        schema: &Schema,
        roles: Vec<Role>,
        references: Vec<Reference>,
    ) -> Result<ResolvedMap, PrivacyError> {
        let is_included = |table: usize| roles[table] != Role::Excluded;
        let children = references.iter().map(|reference| [reference.child.table]);
        let mut by_child = by_table(roles.len(), children);
        // A declared reference replaces an equal one.
        let mut references: Vec<Option<Reference>> = references.into_iter().map(Some).collect();
        for declared in &self.references {
            for reference in declared
                .resolve(schema)
                .map_err(|problem| declared.locate(problem))?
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
        for (key, patterns, role) in [
            ("framework", &self.framework, Role::Shared),
            ("shared", &self.shared, Role::Shared),
            ("exclude", &self.exclude, Role::Excluded),
        ] {
            for text in patterns {
                let mut tables = schema.matching(text);
                if tables.is_empty() {
                    let found = schema.find(text);
                    tables = found.map_err(|name| self.places.locate(key, text, name.into()))?;
                }
                tables.iter().for_each(|table| roles[table.index] = role);
            }
        }
        Ok(roles)
    }
}

/// Returns the foreign keys of the tables that are not excluded. One that only some partitions have counts for all.
fn constraints(
    schema: &Schema,
    roles: &[Role],
) -> impl Iterator<Item = Result<Reference, Problem>> {
    let mut by_table = HashMap::<&str, Vec<&ForeignKey>>::new();
    for table in &schema.tables {
        let known = by_table.entry(table.name()).or_default();
        for key in &table.description.keys.foreign {
            // A key to a partitioned table can appear again for each partition of the parent.
            if known.iter().all(|other| other.columns != key.columns) {
                known.push(key);
            }
        }
    }
    let included = (schema.tables.iter()).filter(|table| roles[table.index] != Role::Excluded);
    included.flat_map(move |table| {
        let name = table.name();
        if table.is_shadow {
            return vec![Err(Problem::new(
                format!("cannot select or mask the rows of the virtual table {name}"),
                format!("pass `--exclude-table {name}`, and create it again after the import"),
            ))];
        }
        let own = &table.description.keys.foreign;
        let lacks = |key: &&ForeignKey| own.iter().all(|other| other.columns != key.columns);
        let keys = own
            .iter()
            .chain(by_table[name].iter().copied().filter(lacks));
        keys.filter_map(|key| Reference::of_constraint(schema, table, key).transpose())
            .collect()
    })
}

impl Reference {
    /// Returns `None` if the database does not contain the rows of the parent.
    fn of_constraint(
        schema: &Schema,
        table: &Table,
        foreign: &ForeignKey,
    ) -> Result<Option<Self>, Problem> {
        let parents = schema.named(&schema.syntax.plain_name(&foreign.table));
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
            is_joint: true,
            place: None,
        }))
    }

    /// Returns the positions of the child and of all parents.
    pub(crate) fn tables(&self) -> impl Iterator<Item = usize> {
        self.parents
            .iter()
            .chain([&self.child])
            .map(|key| key.table)
    }

    /// Returns the part of the key that is a period. A child refers to all parents whose periods overlap its own.
    pub(crate) fn period(&self, schema: &Schema) -> Option<usize> {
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
    pub(crate) fn is_period(&self, schema: &Schema, column: usize) -> bool {
        self.period(schema)
            .is_some_and(|part| self.child.columns[part] == column)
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
