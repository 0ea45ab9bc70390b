//! Plans tables that get the types of an import, but no checks, counters or foreign keys. So each table can be read alone.

use std::{collections::BTreeSet, mem};

use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Column, Index, Key, Part, Table, ValueWriter, Written},
    database::{Database, Description},
    values::{TypeKind, Value},
};

use super::{
    Loss, examine, meaning,
    scan::{Findings, Scanner},
    survey,
};
use crate::{connector::Connector, registry};

/// Reads the declared schema. Its foreign keys stay, because they decide types.
pub(crate) fn read(
    database: &mut dyn Database,
    writer: &dyn ValueWriter,
) -> Result<Blueprint, SourceError> {
    let source = registry::of(&database.description().source.engine)?;
    let what = format!("cannot read {} as tables", source.about().noun);
    let mut schema = Blueprint::read(
        source
            .converter()
            .ok_or(SourceError::Unsupported { what })?,
        database,
    )?;
    meaning::keep(database.description(), writer, &mut schema);
    for table in &mut schema.tables {
        table.checks.clear();
        for column in &mut table.columns {
            column.identity = None;
        }
    }
    add_inherited_rows(&mut schema, database.description())?;
    Ok(schema)
}

/// Gives each table the rows of those that inherit from it, as a query of the source would.
fn add_inherited_rows(
    schema: &mut Blueprint,
    description: &Description,
) -> Result<(), SourceError> {
    let mut inherited = BTreeSet::new();
    for table in schema
        .tables
        .iter()
        .filter(|table| !table.parents.is_empty())
    {
        let mut ancestors = BTreeSet::new();
        let mut next: Vec<&String> = table.parents.iter().collect();
        while let Some(name) = next.pop() {
            let found = schema
                .tables
                .iter()
                .position(|one| one.source_name == *name);
            if let Some(parent) = found.filter(|parent| ancestors.insert(*parent)) {
                next.extend(&schema.tables[parent].parents);
                inherited.extend(table.parts.iter().map(|part| (parent, part.table)));
            }
        }
    }

    for (parent, stream) in inherited {
        let parent = &mut schema.tables[parent];
        let child = &description.tables[stream];
        let position =
            |column: &Column| child.row_columns().position(|own| own.name == column.name);
        let positions: Option<Vec<usize>> = parent.stored().iter().map(position).collect();
        let positions = positions.ok_or_else(|| SourceError::Unsupported {
            what: format!("the rows of {} lack a column of its parent", child.name),
        })?;
        parent.parts.push(Part {
            table: stream,
            positions,
        });

        // No key of a parent covers the rows of its children.
        let keys: Vec<Key> = parent
            .primary
            .take()
            .into_iter()
            .chain(parent.unique.drain(..))
            .collect();
        parent.indexes.extend(keys.iter().map(|key| Index {
            is_unique: false,
            ..key.to_index()
        }));
    }
    Ok(())
}

/// Gives the tables the types and keys that the rows of `database` allow, and finds all their losses. Within one engine, the
/// types stay.
pub(crate) fn survey(
    database: &mut dyn Database,
    schema: &mut Blueprint,
    target: &dyn Connector,
    writer: &'static dyn ValueWriter,
) -> Result<(Written, Vec<Loss>), SourceError> {
    let description = database.description().clone();
    let source = registry::of(&description.source.engine)?.about();
    let mut scanner = Scanner {
        database,
        description: &description,
        writer,
    };
    let mut findings = Findings::default();
    if source.engine != target.about().engine {
        survey::run(&mut scanner, schema, source.has_types, &mut findings)?;
        let foreign = Vec::from_iter(
            schema
                .tables
                .iter_mut()
                .map(|table| mem::take(&mut table.foreign)),
        );
        examine::run(&mut scanner, schema, &mut findings)?;
        for (table, foreign) in schema.tables.iter_mut().zip(foreign) {
            table.foreign = foreign;
        }
    } else if !description.syntax.features().is_strict {
        for table in &mut schema.tables {
            loosen_keys(&mut scanner, table)?;
        }
    }
    let written = writer.schema().write_schema(schema);
    let losses = examine::describe(&mut scanner, schema, &written, findings)?;
    Ok((written, losses))
}

/// Takes from the primary key each column that has NULL, or that declares integers and has something else.
fn loosen_keys(scanner: &mut Scanner<'_>, table: &mut Table) -> Result<(), SourceError> {
    let keys = table.keys().flat_map(|key| &key.columns);
    let columns = Vec::from_iter(
        keys.filter(|at| **at < table.stored().len())
            .map(|at| (*at, TypeKind::Mixed)),
    );
    if columns.is_empty() {
        return Ok(());
    }
    let mut is_loose = vec![false; table.columns.len()];
    scanner.scan(table, &columns, |reader, line, _| {
        reader.read(line, |index, value| {
            let at = columns[index].0;
            is_loose[at] |= match value {
                Value::Null => true,
                Value::Integer(_) => false,
                _ => table.columns[at].kind == TypeKind::BIGINT,
            };
        })
    })?;
    for at in (0..is_loose.len()).filter(|at| is_loose[*at]) {
        table.allow_null(at);
    }
    Ok(())
}
