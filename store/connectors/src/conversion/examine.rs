//! Searches all rows for losses, and describes them.

use std::collections::BTreeMap;

use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Formula, LeftOut, Table, Written},
    database::{Database, Description},
    values::{LossKind, TypeKind, Value},
};

use super::{
    Loss, checks, keys,
    scan::{self, Findings, Scanner, Tally},
};

/// Maximum number of characters of a value in the key of an example.
const EXAMPLE_LEN_MAX: usize = 80;

/// Finds the values that the target cannot store. Removes the constraints that rows would break in it.
pub(super) fn run(
    scanner: &mut Scanner<'_>,
    schema: &mut Blueprint,
    findings: &mut Findings,
) -> Result<(), SourceError> {
    let (writer, mut buffer, mut sizes) = (scanner.writer, String::new(), Vec::new());
    for (index, table) in schema.tables.iter().enumerate() {
        let (columns, mut rows) = (scan::typed(table, 0..table.stored().len()), 0);
        scanner.scan(table, &columns, |reader, line, row| {
            rows = row + 1;
            reader.read(line, |column, value| {
                if let Some((kind, _)) = writer.replace(value, &mut buffer) {
                    findings.add(
                        index,
                        column,
                        kind,
                        Tally {
                            count: 1,
                            first: row,
                        },
                    );
                }
            })
        })?;
        sizes.push(rows);
    }
    for &(table, column, kind) in findings.0.keys() {
        if matches!(kind, LossKind::InvalidDate | LossKind::OutOfRange) {
            prepare_for_null(schema, table, column);
        }
    }
    keys::remove_broken(scanner, schema, &sizes, findings)?;
    checks::remove_broken(scanner, schema, findings)
}

/// Removes the rules that could refuse NULL as the replacement for values of a column.
fn prepare_for_null(schema: &mut Blueprint, table: usize, column: usize) {
    let table = &mut schema.tables[table];
    let reads = |formula: &Formula| formula.expression.columns().contains(&column);
    for at in 0..table.columns.len() {
        if at == column || table.columns[at].generated.as_ref().is_some_and(reads) {
            table.allow_null(at);
        }
    }
    for check in table.checks.extract_if(.., |check| reads(&check.formula)) {
        let object = LeftOut::new(
            "check",
            check.title(),
            "values that it reads become NULL",
            &check.formula.sql,
        );
        schema
            .left_out
            .push(object.after_loss().of(&table.source_name));
    }
}

/// Returns the losses, each with the key of its first row.
pub(super) fn describe(
    scanner: &mut Scanner<'_>,
    schema: &Blueprint,
    written: &Written,
    findings: Findings,
) -> Result<Vec<Loss>, SourceError> {
    let mut losses = Vec::new();
    let mut objects = Vec::from_iter(written.left_out.iter().filter(|object| object.loses_values));
    for (index, table) in schema.tables.iter().enumerate() {
        let found = Vec::from_iter(findings.0.iter().filter(|(place, _)| place.0 == index));
        let own = objects.extract_if(.., |object| {
            object.table.as_ref() == Some(&table.source_name)
        });
        let own: Vec<_> = own.collect();
        if found.is_empty() && own.is_empty() {
            continue;
        }
        let rows = found.iter().map(|(_, tally)| tally.first).chain([0]);
        let (examples, size) = examples(scanner, table, rows)?;
        let loss = |column: &str, kind, tally: Tally| Loss {
            table: table.source_name.clone(),
            column: column.to_owned(),
            kind,
            count: tally.count,
            example: examples[&tally.first].clone(),
            allowed: false,
        };
        for ((_, column, kind), tally) in found {
            losses.push(loss(&table.columns[*column].name, *kind, *tally));
        }
        let all = Tally {
            count: size,
            first: 0,
        };
        let own = own.iter().filter(|_| size > 0);
        losses.extend(own.map(|object| loss(&object.name, LossKind::LeftOut, all)));
    }
    losses.extend(objects.into_iter().map(|object| Loss {
        table: object.table.clone().unwrap_or_default(),
        column: match object.name.is_empty() {
            true => object.kind.clone(),
            false => object.name.clone(),
        },
        kind: LossKind::LeftOut,
        count: 0,
        example: String::new(),
        allowed: false,
    }));
    Ok(losses)
}

/// Returns the key of the rows at some positions, and the number of all rows.
pub(crate) fn examples(
    scanner: &mut Scanner<'_>,
    table: &Table,
    rows: impl Iterator<Item = u64>,
) -> Result<(BTreeMap<u64, String>, u64), SourceError> {
    keys_at(scanner.database, scanner.description, table, rows)
}

/// Returns the key of the row at a position.
pub(super) fn example(
    database: &mut dyn Database,
    description: &Description,
    table: &Table,
    row: u64,
) -> Result<String, SourceError> {
    let (keys, _) = keys_at(database, description, table, [row].into_iter())?;
    Ok(keys.into_values().collect())
}

fn keys_at(
    database: &mut dyn Database,
    description: &Description,
    table: &Table,
    rows: impl Iterator<Item = u64>,
) -> Result<(BTreeMap<u64, String>, u64), SourceError> {
    let mut examples = BTreeMap::from_iter(rows.map(|row| (row, format!("row {}", row + 1))));
    let key = table
        .keys()
        .find(|key| keys::is_stored(table, &key.columns));
    let columns = key.iter().flat_map(|key| &key.columns);
    // The user looks the row up in the source, so the values keep the form that they have there.
    let columns = Vec::from_iter(columns.map(|column| (*column, TypeKind::Mixed)));
    let mut uncast = table.clone();
    for column in &mut uncast.columns {
        column.cast = None;
    }
    let (mut size, mut buffer) = (0, Vec::new());
    scan::rows(
        database,
        description,
        &uncast,
        &columns,
        |reader, line, row| {
            size = row + 1;
            let Some(example) = examples.get_mut(&row) else {
                return Ok(());
            };
            let mut parts = Vec::new();
            reader.read(line, |index, value| {
                if value != Value::Null {
                    let text = value.text(&mut buffer).chars().take(EXAMPLE_LEN_MAX);
                    let name = &table.columns[columns[index].0].name;
                    parts.push(format!("{name}={}", String::from_iter(text)));
                }
            })?;
            if !parts.is_empty() && parts.len() == columns.len() {
                *example = parts.join(", ");
            }
            Ok(())
        },
    )?;
    Ok((examples, size))
}
