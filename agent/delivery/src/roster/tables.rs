//! Reads and writes whole rows in their plain form, which is the same for both engines.

use ::sql::{Result, Row, ToValue, Value};

use super::{
    sealing::{self, Slot},
    sql::{Params, Sql},
};

/// All tables, each after those that it refers to.
const ALL: [&str; 13] = [
    "roster",
    "directories",
    "removals",
    "tenants",
    "accounts",
    "subscribers",
    "stops",
    "plans",
    "promises",
    "deliveries",
    "lost_settings",
    "freshness",
    "recalled",
];
/// Number of columns of `tenants`, without the proof.
const TENANT_WIDTH: usize = 21;
/// Positions in `tenants` of the columns that its proof covers.
const PROVEN: [usize; 8] = [0, 1, 5, 9, 10, 11, 12, 13];
const ID: usize = 9;
const STAMP: usize = 4;

/// Replaces all rows of a roster with those of another.
pub(super) fn copy(from: Sql<'_>, to: Sql<'_>) -> Result<()> {
    for table in ALL {
        to.run(&format!("DELETE FROM {table}"), [])?;
        each(from, table, "", [], |values| insert(to, table, values))?;
    }
    Ok(())
}

/// Passes on the rows that match a condition, without the values that are not authentic.
pub(super) fn each(
    sql: Sql<'_>,
    table: &str,
    condition: &str,
    values: impl Params,
    mut take: impl FnMut(Vec<Value>) -> Result<()>,
) -> Result<()> {
    let keys = sql.keys();
    let more = if table == "tenants" {
        keys.proven_columns()
    } else {
        ""
    };
    let taken = sql.rows(
        &format!("SELECT *{more} FROM {table} {condition}"),
        values,
        |row| {
            let mut plain = Row(row.values()?);
            if table == "tenants" {
                plain.0.truncate(TENANT_WIDTH);
                if !sealing::is_proven(row)? {
                    plain.0[ID] = Value::Null;
                    plain.0[STAMP] = Value::Null;
                }
            }
            let is_whole = convert_texts(table, &mut plain, |slot, text| match slot {
                Slot::Message => Ok(Some(keys.open_message(text))),
                slot => Ok(keys.open(slot, text)),
            })?;
            if is_whole || table == "tenants" {
                take(plain.0)
            } else {
                Ok(())
            }
        },
    );
    taken.map(drop)
}

fn insert(sql: Sql<'_>, table: &str, values: Vec<Value>) -> Result<()> {
    let keys = sql.keys();
    let mut row = Row(values);
    for &column in booleans(table) {
        row.0[column] = Value::Boolean(row.get(column)?);
    }
    convert_texts(table, &mut row, |slot, text| {
        keys.seal(slot, &text).map(Some)
    })?;
    if table == "tenants"
        && let Some(proof) = keys.prove(&PROVEN.map(|column| row.0[column].clone()))
    {
        row.0.push(proof.to_value());
    }
    let marks = vec!["?"; row.0.len()].join(", ");
    sql.run(&format!("INSERT INTO {table} VALUES ({marks})"), &row.0[..])
}

/// Returns the positions of the columns that SQLite returns as numbers.
fn booleans(table: &str) -> &'static [usize] {
    match table {
        "tenants" => &[10, 11, 12, 13, 19],
        "plans" => &[9],
        "lost_settings" => &[1],
        _ => &[],
    }
}

/// Converts the texts that PostgreSQL has in encrypted form. Returns false if one has become NULL.
fn convert_texts(
    table: &str,
    row: &mut Row,
    convert: impl Fn(Slot<'_>, String) -> Result<Option<String>>,
) -> Result<bool> {
    let [tenant, fingerprint] = [0, 1].map(|column| row.get::<String>(column).unwrap_or_default());
    let (slot, columns) = match table {
        "tenants" => (Slot::Binding(&tenant), 18..=18),
        "accounts" => (Slot::Account(&tenant), 1..=1),
        "subscribers" => (
            Slot::Node {
                tenant: &tenant,
                fingerprint: &fingerprint,
                since_ms: row.get(3)?,
                revoked_ms: row.get(4)?,
            },
            2..=2,
        ),
        "stops" => (Slot::Message, 2..=3),
        "plans" => (Slot::Message, 13..=14),
        _ => return Ok(true),
    };
    for column in columns {
        if let Some(text) = row.take(column)? {
            let Some(converted) = convert(slot, text)? else {
                return Ok(false);
            };
            row.0[column] = Value::Text(converted);
        }
    }
    Ok(true)
}
