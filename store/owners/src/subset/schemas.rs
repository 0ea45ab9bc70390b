//! Finds the schemas of the tenants, in a database of PostgreSQL with one schema for each.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    database::Scan,
    schema::{Object, Schema, Table},
    values::{Purpose, TypeKind},
};

use super::{
    Tenant,
    columns::{ColumnId, is_unique},
};
use crate::{
    PrivacyError, Problem,
    input::{Input, Row},
    model::{Model, TableKind, names::short_name},
};

/// Number of rows without a schema that a table of tenants may have, unless the name of its column says what it holds.
const SPARE_ROWS_MAX: u64 = 1000;

/// Schemas of a database.
pub struct Schemas<'a> {
    schema: &'a Schema,
    /// Schema of each table. A partition can be in another one than its table.
    pub of_tables: Vec<String>,
    /// Each schema but `public`, with the names of its tables. Those of frameworks are left out, because any schema can have them.
    tables: BTreeMap<String, BTreeSet<&'a str>>,
    /// Schemas with the names of their tables that have a foreign key to a table of tenants in another schema.
    linked: BTreeMap<String, BTreeSet<&'a str>>,
}

/// Column of the table of tenants that names their schemas.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Registry {
    pub column: ColumnId,
    /// Position of the row of each schema.
    pub rows: BTreeMap<String, u64>,
}

impl<'a> Schemas<'a> {
    pub fn new(schema: &'a Schema, model: &Model<'_>) -> Self {
        let of_table = |table: &Table| {
            let named = schema.syntax.namespace(&table.description.name);
            named.unwrap_or_else(|| schema.name.as_deref().unwrap_or("public").to_owned())
        };
        let of_tables: Vec<String> = schema.tables.iter().map(of_table).collect();
        let mut tables = BTreeMap::<String, BTreeSet<&str>>::new();
        for statement in schema.statements() {
            tables.extend(
                statement
                    .created(Object::Namespace)
                    .map(|name| (name, BTreeSet::new())),
            );
        }
        for (table, name) in schema.tables.iter().zip(&of_tables) {
            let names = tables.entry(name.clone()).or_default();
            names.extend((!model.is(table, TableKind::Framework)).then(|| short_name(table)));
        }
        tables.remove(schema.name.as_deref().unwrap_or("public"));
        let key = model.tenant();
        let keyed = key.iter().flat_map(|key| schema.columns_named(&key.value));
        let keyed: BTreeSet<usize> = keyed.map(|(table, _)| table.index).collect();
        let mut linked = BTreeMap::<String, BTreeSet<&str>>::new();
        for (table, home) in schema.tables.iter().zip(&of_tables) {
            let keys = table.description.keys.foreign.iter();
            let mut parents =
                keys.flat_map(|key| schema.named(&schema.syntax.plain_name(&key.table)));
            if parents.any(|parent| {
                of_tables[parent.index] != *home
                    && (keyed.contains(&parent.index) || model.is(parent, TableKind::Tenants))
            }) {
                linked
                    .entry(home.clone())
                    .or_default()
                    .insert(short_name(table));
            }
        }
        Self {
            schema,
            of_tables,
            tables,
            linked,
        }
    }

    /// Returns the names of all schemas but `public`.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.tables.keys().map(String::as_str)
    }

    pub fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    /// Fails unless a name can be that of the schema of a tenant.
    pub fn check(&self, own: &str) -> Result<(), Problem> {
        if let Some(name) = &self.schema.name {
            return (name == own).then_some(()).ok_or_else(|| Problem::new(
format!("the source is the database {name}, but that of the tenant is {own}"),
"name the database of the tenant in the address; with `--each-tenant schema`, write {id} in its name"));
        }
        if !self.schema.syntax.features().has_schemas || own == "public" {
            return Err(Problem::new(
                "`--tenant-schema` needs a schema of PostgreSQL other than public, which all tenants share",
                "select the rows of the tenant with `--tenant COLUMN=VALUE`",
            ));
        }
        match self.tables.contains_key(own) {
            true => Ok(()),
            false => {
                let names = self.tables.keys().map(String::as_str);
                Err(Problem::unknown("schema", own, names))
            }
        }
    }

    /// Returns the other schemas that look like those in `models`: by their tables, or by a name with another number.
    pub fn twins(&self, models: &BTreeSet<&str>) -> BTreeSet<String> {
        let stem = |name: &str| {
            let stem = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
            (stem != name).then(|| stem.to_owned())
        };
        let stems: BTreeSet<String> = models.iter().filter_map(|name| stem(name)).collect();
        let tables = || models.iter().filter_map(|name| self.tables.get(*name));
        let known: BTreeSet<&str> = tables().flatten().copied().collect();
        let smallest = tables().map(BTreeSet::len).min().unwrap_or_default();
        // A table with a key to the tenants serves all of them, if its namesake does without one.
        let linked = models.iter().filter_map(|name| self.linked.get(*name));
        let linked: BTreeSet<&str> = linked.flatten().copied().collect();
        let serves_all = |name: &str| {
            let mut tables = self.linked.get(name).into_iter().flatten();
            tables.any(|table| known.contains(table) && !linked.contains(table))
        };
        let twins = self.tables.iter().filter(|(name, tables)| {
            let common = tables.iter().filter(|name| known.contains(*name)).count();
            !models.contains(name.as_str())
                && ((common > 0 && common * 2 >= tables.len().max(smallest) && !serves_all(name))
                    || stem(name).is_some_and(|stem| stems.contains(&stem)))
        });
        let mut twins: BTreeSet<String> = twins.map(|(name, _)| name.clone()).collect();
        // A schema with the history of the tables looks the same, and triggers write to it.
        for (home, used) in self.schema.trigger_functions() {
            if !twins.contains(home) {
                for name in used {
                    twins.remove(name);
                }
            }
        }
        twins
    }

    /// Finds the column outside the schemas of tenants that names `own` and its `twins`.
    ///
    /// Returns all of the most likely ones, each in another table.
    pub(crate) fn registries(
        &self,
        input: &mut Input<'_>,
        model: &Model<'_>,
        own: &str,
        twins: &BTreeSet<String>,
    ) -> Result<Vec<Registry>, PrivacyError> {
        let mut ranked = Vec::new();
        for (table, home) in self.schema.tables.iter().zip(&self.of_tables) {
            if home == own || twins.contains(home) {
                continue;
            }
            let has_tenants = model.is(table, TableKind::Tenants);
            let rank = |found: Registry| {
                let count = 1 + found.rows.keys().filter(|n| twins.contains(*n)).count();
                let is_explicit = says_schema(table, found.column.1);
                let is_likely =
                    is_explicit || (count * 2 > twins.len() && (count > 1 || has_tenants));
                let is_key = is_unique(table, &[found.column.1]);
                (is_likely && found.rows.contains_key(own))
                    .then_some(((is_explicit, count, has_tenants, is_key), found))
            };
            let found = self.columns_with_names(input, table)?.into_iter();
            ranked.extend(found.filter_map(rank).max_by_key(|(rank, _)| *rank));
        }
        let best = ranked.iter().map(|(rank, _)| *rank).max();
        ranked.retain(|(rank, _)| Some(*rank) == best);
        Ok(ranked.into_iter().map(|(_, found)| found).collect())
    }

    /// Returns the columns of a table that name schemas, and none of them twice.
    pub(crate) fn columns_with_names(
        &self,
        input: &mut Input<'_>,
        table: &Table,
    ) -> Result<Vec<Registry>, PrivacyError> {
        let can_name = |column: &usize| {
            let domain = &table.columns[*column].domain;
            matches!(domain.kind, TypeKind::Text { .. } | TypeKind::Uuid)
                || domain.purpose == Some(Purpose::Identifier)
        };
        let columns: Vec<usize> = (0..table.columns.len()).filter(can_name).collect();
        if columns.is_empty() {
            return Ok(Vec::new());
        }
        let is_explicit = columns.iter().any(|&column| says_schema(table, column));
        let scan = Scan {
            table: table.index,
            columns: Some(&columns),
            limit: (!is_explicit).then_some(self.tables.len() as u64 * 2 + SPARE_ROWS_MAX),
        };
        let (mut fields, mut found) = (Vec::new(), vec![Some(BTreeMap::new()); columns.len()]);
        input.lines(scan, |number, line| {
            let row = Row::split(table, number, line, &mut fields)?;
            for (&column, found) in columns.iter().zip(&mut found) {
                if let (Some(value), Some(rows)) = (row.value(column)?, &mut *found)
                    && self.tables.contains_key(&*value.text)
                    && rows.insert(value.text.into_owned(), number).is_some()
                {
                    *found = None;
                }
            }
            Ok(())
        })?;
        let registry = |(&column, rows): (&usize, Option<BTreeMap<String, u64>>)| {
            let (column, rows) = ((table.index, column), rows?);
            (!rows.is_empty()).then_some(Registry { column, rows })
        };
        Ok(columns.iter().zip(found).filter_map(registry).collect())
    }
}

pub(crate) fn says_schema(table: &Table, column: usize) -> bool {
    let name = table.columns[column].name.to_ascii_lowercase();
    name.contains("schema")
}

impl Registry {
    /// Returns the tenant whose row names a schema, by its primary key if possible.
    pub(super) fn tenant(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        own: &str,
    ) -> Result<Tenant, PrivacyError> {
        let table = &schema.tables[self.column.0];
        let mut tenant = Tenant {
            column: table.label(self.column.1),
            value: own.to_owned(),
        };
        if let [key] = table.primary[..] {
            input.rows(table, &[key], |row| {
                if let Some(value) = row.value(key)?.filter(|_| row.number == self.rows[own]) {
                    (tenant.column, tenant.value) = (table.label(key), value.text.into_owned());
                }
                Ok(())
            })?;
        }
        Ok(tenant)
    }
}
