//! Existing content of the target database.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Column, StreamKind, StreamMeta};
use snapshot::target::TargetError;

use super::{Plan, Setup, failed, objects::USER_SCHEMA, staging};
use crate::postgres::{
    client::{Client, Row},
    failure::Failure,
    load::{self, clearing},
    name::{TableName, literal},
};

/// Returns the user's tables, views and sequences, without those that an interrupted import has left.
pub(super) fn relations(client: &mut Client) -> Result<BTreeSet<TableName>, Failure> {
    let leftovers = staging::leftover_schemas(client)?;
    let rows = client.query(&format!(
        "SELECT n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
         WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND {USER_SCHEMA} AND n.oid <> ALL({leftovers})
         AND NOT EXISTS (SELECT FROM pg_depend d
            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e' OFFSET 0)"
    ))?;
    rows.iter().map(|row| TableName::at(row, 0)).collect()
}

/// Returns the tables of extensions that can have rows of the user, each with the `WHERE …` condition for these rows.
pub(super) fn extension_tables(
    client: &mut Client,
) -> Result<BTreeMap<TableName, String>, Failure> {
    let rows = client.query(
        "SELECT nspname, relname, condition FROM pg_extension, unnest(extconfig, extcondition) t (id, condition)
         JOIN pg_class c ON c.oid = id JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind <> 'S'",
    )?;
    rows.iter()
        .map(|row| Ok((TableName::at(row, 0)?, row.get(2)?)))
        .collect()
}

/// Returns the objects that `--replace` would drop, each with its kind.
pub(super) fn objects(client: &mut Client) -> Result<Vec<String>, Failure> {
    let leftovers = staging::leftover_schemas(client)?;
    client.values(&format!(
        "WITH objects AS (
            SELECT 'pg_class'::regclass AS class, oid, relnamespace AS namespace FROM pg_class
            WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S')
            UNION ALL SELECT 'pg_proc'::regclass, oid, pronamespace FROM pg_proc)
         SELECT i.type || ' ' || i.identity
         FROM objects o JOIN pg_namespace n ON n.oid = o.namespace, pg_identify_object(o.class, o.oid, 0) i
         WHERE {USER_SCHEMA} AND n.oid <> ALL({leftovers}) AND NOT EXISTS (SELECT FROM pg_depend d
            WHERE d.classid = o.class AND d.objid = o.oid AND d.deptype = 'e' OFFSET 0)
         UNION ALL SELECT 'large objects: ' || count(*) FROM pg_largeobject_metadata HAVING count(*) > 0
         ORDER BY 1"
    ))
}

/// Checks that the target has a table for the rows of a stream, with the same columns. The table must be
/// empty, or the import must be able to empty it.
pub(super) fn check_table(
    client: &mut Client,
    setup: &Setup,
    table: &TableName,
    meta: &StreamMeta,
) -> Result<(), TargetError> {
    let condition = setup.extension_tables.get(table);
    if !setup.existing.contains(table) && condition.is_none() {
        return Err(TargetError::OtherSchema(format!(
            "the target has tables, but not {table}"
        )));
    }
    let cannot = || failed(format!("cannot inspect table {table}"));
    if !has_columns(client, table, meta).map_err(cannot())? {
        return Err(TargetError::OtherSchema(format!(
            "table {table} exists with other columns"
        )));
    }
    if setup.plan == Plan::Refill {
        return Ok(());
    }
    if condition.is_some() && meta.rows == Some(0) {
        return Ok(());
    }
    // Rows of a table that inherits from this one are those of another stream.
    let only = match is_partitioned(client, table).map_err(cannot())? {
        true => "",
        false => "ONLY",
    };
    let rows = format!(
        "{only} {} {}",
        table.quoted(),
        condition.map_or("", String::as_str)
    );
    match has_rows(client, &rows).map_err(cannot())? {
        false => Ok(()),
        true => Err(TargetError::TableNotEmpty(format!("table {table}"))),
    }
}

/// Returns the ids of the user's tables that take the rows of some streams.
pub(super) fn table_ids<'a>(
    client: &mut Client,
    setup: &Setup,
    streams: impl Iterator<Item = &'a StreamMeta>,
) -> Result<Vec<u32>, TargetError> {
    let names = streams
        .filter(|meta| meta.kind == StreamKind::Table)
        .filter_map(|meta| TableName::parse(&meta.name))
        .filter(|name| setup.existing.contains(name));
    load::ids(client, names.map(|name| name.quoted()))
        .map_err(failed("cannot list the contents of the target"))
}

/// Fails if a table whose rows stay refers to one of those whose rows are replaced.
pub(super) fn refuse_references(client: &mut Client, tables: &[u32]) -> Result<(), TargetError> {
    let first = client
        .query(&clearing::outside_keys(tables))
        .and_then(|rows| {
            rows.first()
                .map(|row| Ok((row.get(0)?, row.get(1)?)))
                .transpose()
        });
    match first.map_err(failed("cannot list the foreign keys of the target"))? {
        Some((table, by)) => Err(TargetError::Referenced { table, by }),
        None => Ok(()),
    }
}

/// Returns true if the existing table has the columns of the stream.
fn has_columns(client: &mut Client, table: &TableName, meta: &StreamMeta) -> Result<bool, Failure> {
    let rows = client.query(&format!(
        "SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute
         WHERE attrelid = {} AND attnum > 0 AND NOT attisdropped AND attgenerated = ''",
        id(table)
    ))?;
    let column = |row: &Row| Ok::<_, Failure>((row.get(0)?, row.get(1)?));
    let there: BTreeSet<(String, String)> = rows.iter().map(column).collect::<Result<_, _>>()?;
    let name_and_type = |column: &Column| (column.name.clone(), column.native_type.clone());
    Ok(there == meta.row_columns().map(name_and_type).collect())
}

/// Returns true if there is a row in `rows`, which is SQL after `FROM`.
pub(super) fn has_rows(client: &mut Client, rows: &str) -> Result<bool, Failure> {
    // The rollback frees the locks, of which the server has a limited number.
    client.value(&format!(
        "SAVEPOINT s; SELECT EXISTS (SELECT FROM {rows}\n); ROLLBACK TO s; RELEASE s"
    ))
}

/// Returns true if the table is partitioned. COPY cannot use FREEZE with such tables.
pub(super) fn is_partitioned(client: &mut Client, table: &TableName) -> Result<bool, Failure> {
    let id = id(table);
    client.value(&format!(
        "SELECT EXISTS (SELECT FROM pg_class WHERE oid = {id} AND relkind = 'p')"
    ))
}

/// Returns the id of a table in SQL, which is NULL if the table does not exist.
pub(super) fn id(table: &TableName) -> String {
    format!("to_regclass({})::oid", literal(&table.quoted()))
}

/// Deletes the user's rows in those of `tables` that belong to an extension, as far as the role may.
pub(super) fn empty_extension_tables(
    client: &mut Client,
    setup: &Setup,
    tables: &[TableName],
) -> Result<(), Failure> {
    let mut steps = Vec::new();
    for (table, condition) in setup
        .extension_tables
        .iter()
        .filter(|(t, _)| tables.contains(t))
    {
        if client.value(&format!(
            "SELECT has_table_privilege({}, 'DELETE')",
            id(table)
        ))? {
            let (number, table) = (steps.len(), table.quoted());
            steps.push(format!(
                "step{number} AS (DELETE FROM ONLY {table} {condition}\n)"
            ));
        }
    }
    match steps.is_empty() {
        true => Ok(()),
        // The server checks foreign keys at the end of a statement.
        false => client.execute(&format!("WITH {} SELECT", steps.join(", "))),
    }
}
