//! Describes the tables that tenants get, for the public.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use tables::schema::{Schema, Table};

use crate::{
    PrivacyError,
    input::Input,
    map::Map,
    model::{Model, names::short_name},
    subset::{paths::Path, schemas::Schemas, settled::Settled, withheld::Detail},
};

/// Treatment of a table whose rows no tenant gets.
const WITHHELD: &str = "withheld";

/// Table in the public register. `*` stands for the schema of a tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExportableTable {
    pub name: String,
    /// Name and type of each column.
    pub columns: Vec<(String, String)>,
    /// Rows that a tenant gets: `own`, `shared` (all), `needed` (those that its rows refer to), or `withheld` (none).
    pub rows: &'static str,
    /// Columns of which no tenant gets the values.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub withheld_columns: Vec<String>,
}

pub(super) fn list(
    input: &mut Input<'_>,
    schema: &Schema,
    map: &Map,
    settled: &Settled,
) -> Result<Vec<ExportableTable>, PrivacyError> {
    let (scope, private) = (
        &settled.scope,
        private_schemas(input, schema, map, settled)?,
    );
    let public_type = |sql: &str| match sql.split_once('.') {
        Some((home, rest)) if private.contains(home.trim_matches('"')) => format!("*.{rest}"),
        _ => sql.to_owned(),
    };
    // A table that inherits from another can be named after its tenant.
    let is_listed = |table: &&Table| {
        !scope.is_of_other(table.index) && !schema.inherits.contains_key(table.name())
    };
    let mut tables = BTreeMap::<String, ExportableTable>::new();
    for table in schema.user_tables().filter(is_listed) {
        let name = match table.name().split_once('.') {
            Some((home, _)) if private.contains(home) => format!("*.{}", short_name(table)),
            _ => table.name().to_owned(),
        };
        let rows = match settled.paths[table.index] {
            Path::Schema | Path::Column(_) | Path::Child(_) => "own",
            Path::Whole => "shared",
            Path::Parent(_) => "needed",
            Path::Excluded => WITHHELD,
        };
        if tables.get(&name).is_none_or(|known| known.rows == WITHHELD) {
            let columns = (table.description.row_columns().zip(&table.columns))
                .filter(|(_, column)| !column.is_rowid)
                .map(|(described, column)| match column.domain.details {
                    // Unlike the declared type, this one has no labels, which can name tenants.
                    Some(_) => (column.name.clone(), column.domain.sql.clone()),
                    None => (column.name.clone(), public_type(&described.native_type)),
                });
            let columns = columns.collect();
            let detail = if matches!(settled.paths[table.index], Path::Parent(_)) {
                Detail::Listed
            } else {
                Detail::All
            };
            let withheld =
                (0..table.columns.len()).filter(|&column| scope.hides(table.index, column, detail));
            let withheld_columns = withheld
                .map(|column| table.columns[column].name.clone())
                .collect();
            tables.insert(
                name.clone(),
                ExportableTable {
                    name,
                    columns,
                    rows,
                    withheld_columns,
                },
            );
        }
    }
    Ok(tables.into_values().collect())
}

/// Returns the schemas that may be those of tenants: the table of tenants names them, or they look like another one.
fn private_schemas(
    input: &mut Input<'_>,
    schema: &Schema,
    map: &Map,
    settled: &Settled,
) -> Result<BTreeSet<String>, PrivacyError> {
    let scope = &settled.scope;
    let mut private = scope.other_schemas.clone();
    private.extend(scope.own_schema.clone());
    if scope.has_one_schema {
        return Ok(private);
    }
    let schemas = Schemas::new(schema, &Model::new(schema, map)?);
    if let Some((table, _)) = scope.columns.key {
        let found = schemas.columns_with_names(input, &schema.tables[table])?;
        private.extend(found.into_iter().flat_map(|found| found.rows.into_keys()));
    }
    for name in schemas.names() {
        if private.contains(name) {
            continue;
        }
        let twins = schemas.twins(&[name].into());
        // With a schema for each tenant, one that gives no rows can be that of a tenant without migrations.
        let mut paths = scope.schemas.iter().zip(&settled.paths);
        let is_unused = scope.own_schema.is_some()
            && !paths.any(|(home, path)| home == name && path.has_owners());
        private.extend((is_unused || !twins.is_empty()).then(|| name.to_owned()));
        private.extend(twins);
    }
    Ok(private)
}
