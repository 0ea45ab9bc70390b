//! Gets the exact labels and defaults of a column.
//!
//! `SHOW CREATE TABLE` prints `?` for each character of four bytes, and six digits of a `FLOAT`.

use std::collections::HashMap;

use tables::sql::TokenKind;

use crate::mysql::{
    client::Client,
    column::Kind,
    definition::{Item, clause},
    failure::Failure,
    lexer::rewrite,
    literal::{self, quote},
};

pub(super) fn restore(client: &mut Client, table: &str, item: &mut Item) -> Result<(), Failure> {
    let kind = Kind::of(&item.sql);
    if kind != Kind::Float && !item.sql.contains('?') {
        return Ok(());
    }
    let column = item.column();
    let (name, table, printed) = (
        quote(&column.name),
        quote(table),
        column.default.unwrap_or_default(),
    );
    let mut first = |value: String| {
        select_default(client, &table, &name, &value).map(|row| row.into_iter().flatten().next())
    };
    let mut default = None;
    if let (Kind::Float, Ok(short)) = (kind, printed.trim_matches('\'').parse::<f32>()) {
        let digits = first(format!("DEFAULT(t.{name})*1e0"))?
            .and_then(|digits| String::from_utf8(digits).ok());
        default = digits.filter(|digits| digits.parse() != Ok(short));
    } else if printed.starts_with('\'') && printed.contains('?') {
        default = first(format!("CONCAT(DEFAULT(t.{name}))"))?.map(|text| literal::bytes(&text));
    }
    let mut labels = HashMap::new();
    if matches!(kind, Kind::Enum | Kind::Set) && column.native_type.contains('?') {
        // Without CONCAT, the temporary table of the query would confuse labels that its collation considers equal.
        let mut rows = client.raw_rows(&format!(
            "SELECT DISTINCT CAST({name} AS UNSIGNED), CONCAT({name}) FROM {table}"
        ))?;
        if printed.starts_with(['\'', '0']) {
            let values = format!("CAST(DEFAULT(t.{name}) AS UNSIGNED), CONCAT(DEFAULT(t.{name}))");
            rows.extend(select_default(client, &table, &name, &values)?);
        }
        labels.extend(rows.iter().filter_map(|row| numbered(kind, row)).flatten());
    }
    let (type_len, mut number) = (column.native_type.rfind(')').unwrap_or(0), 0);
    item.sql = rewrite(&item.sql, |before, rest| {
        if rest[0].kind == TokenKind::Literal && rest[0].span.start < type_len {
            number += 1;
            return Some((
                1,
                labels
                    .remove(&number)
                    .filter(|_| rest[0].text.contains('?'))?,
            ));
        }
        let exact = default.take_if(|_| before.last().is_some_and(|word| word.is("DEFAULT")))?;
        Some((clause(rest).len(), exact))
    });
    Ok(())
}

/// Selects expressions on the default of a column of `t`. For an empty table, each server has its own way to give a row.
fn select_default(
    client: &mut Client,
    table: &str,
    column: &str,
    values: &str,
) -> Result<Option<Vec<Vec<u8>>>, Failure> {
    let if_empty = match client.is_mariadb() {
        true => format!(
            "(SELECT 1) AS one LEFT JOIN (SELECT {column} FROM {table} LIMIT 0) AS t ON TRUE"
        ),
        false => format!("{table} AS t HAVING COUNT(*) = 0"),
    };
    let if_nullable = format!("(SELECT 1) AS one LEFT JOIN {table} AS t ON FALSE");
    for from in [format!("{table} AS t LIMIT 1"), if_nullable, if_empty] {
        let row = client
            .raw_rows(&format!("SELECT {values} FROM {from}"))?
            .pop();
        if row.iter().flatten().any(|value| !value.is_empty()) {
            return Ok(row);
        }
    }
    Ok(None)
}

/// Returns the labels in the number and the text of a value, each with its position from 1.
fn numbered(kind: Kind, row: &[Vec<u8>]) -> Option<Vec<(u64, String)>> {
    let [number, text] = row else { return None };
    let number: u64 = std::str::from_utf8(number).ok()?.parse().ok()?;
    let bits = (1..=64).filter(|position| number >> (position - 1) & 1 == 1);
    Some(match kind {
        Kind::Set => bits
            .zip(text.split(|byte| *byte == b',').map(literal::bytes))
            .collect(),
        _ => vec![(number, literal::bytes(text))],
    })
}
