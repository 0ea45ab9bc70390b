//! Finds the rows that fail a check of their source. An engine that is not strict can be told to skip its checks.

use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Check, LeftOut, Table},
    rows::{Input, Query, Role, RowCodec},
    values::{LossKind, Type},
};

use super::{
    keys::is_stored,
    scan::{Findings, Scanner, Tally},
};

/// Removes the checks that rows fail, and records these rows.
pub(super) fn remove_broken(
    scanner: &mut Scanner<'_>,
    schema: &mut Blueprint,
    findings: &mut Findings,
) -> Result<(), SourceError> {
    if scanner.description.syntax.features().is_strict {
        return Ok(());
    }
    for (index, table) in schema.tables.iter_mut().enumerate() {
        for check in std::mem::take(&mut table.checks) {
            let columns = check.formula.expression.columns();
            if is_stored(table, &columns) {
                let rows = failures(scanner, table, &check, &columns)?;
                if findings.add(index, columns[0], LossKind::FailedCheck, rows) {
                    let object =
                        LeftOut::new("check", check.title(), "rows break it", &check.formula.sql);
                    schema
                        .left_out
                        .push(object.after_loss().of(&table.source_name));
                    continue;
                }
            }
            table.checks.push(check);
        }
    }
    Ok(())
}

/// Returns no rows if only a database can evaluate the check. The target then decides.
fn failures(
    scanner: &mut Scanner<'_>,
    table: &Table,
    check: &Check,
    columns: &[usize],
) -> Result<Tally, SourceError> {
    let (syntax, mut rows) = (scanner.description.syntax, Tally::default());
    let [part] = &table.parts[..] else {
        return Ok(rows);
    };
    let stream = &scanner.description.tables[part.table];
    let positions = Vec::from_iter(columns.iter().map(|column| part.positions[*column]));
    let kinds = Vec::from_iter(columns.iter().zip(&positions).map(|(column, at)| Type {
        ignores_case: table.columns[*column].ignores_case,
        ..syntax.column_type(&stream.columns[*at])
    }));
    let inputs = Vec::from_iter(columns.iter().zip(&kinds).map(|(column, domain)| Input {
        name: &table.columns[*column].name,
        domain,
        collation: None,
    }));
    let query = Query {
        table: &table.source_name,
        condition: &check.condition,
        inputs: &inputs,
        collation: None,
        role: Role::Constraint,
        result: None,
    };
    let Ok(predicate) = syntax.compile(&query) else {
        return Ok(rows);
    };
    let (codec, mut fields) = (RowCodec::new(syntax, stream), Vec::new());
    scanner.scan(table, &[], |_, line, row| {
        codec.split(line, &mut fields)?;
        let values = positions
            .iter()
            .map(|at| codec.decode(&line[fields[*at].clone()]));
        let values = values.collect::<Result<Vec<_>, _>>()?;
        if predicate.test(&Vec::from_iter(values.iter().map(Option::as_ref))) == Ok(Some(false)) {
            rows.count(row);
        }
        Ok(())
    })?;
    Ok(rows)
}
