//! Names the rows at some positions of a table in SQL. The servers have no address for a row, so its key or all its values do.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use protocol::manifest::Column;
use tables::rows::TableDescription;

use super::database::STORED_ORDER;
use crate::mysql::{
    client::Client, column::Kind, failure::Failure, literal::quote, projection::Projection,
};

/// Maximum number of rows in one condition, and the size in bytes from which it gets no more.
const BATCH_ROWS_MAX: usize = 200;
const BATCH_LEN: usize = 256 << 10;

/// Constant for each column.
type Fields = Vec<String>;

/// Rows of one table, as the transaction sees them.
pub(super) struct Chosen {
    table: TableDescription,
    projection: Projection,
    rows: BTreeMap<u64, Fields>,
    children: Vec<Child>,
}

/// Foreign key that leads to the table, also from another database.
struct Child {
    /// Name in SQL.
    table: String,
    /// Each of its columns, with the name of the column that it refers to.
    columns: Vec<[String; 2]>,
}

impl Chosen {
    pub(super) fn read(
        client: &mut Client,
        table: &TableDescription,
        wanted: &BTreeSet<u64>,
    ) -> Result<Self, Failure> {
        let children = children(client, &table.name)?;
        let is_key = |name: &String| {
            let mut referenced = children.iter().flat_map(|child| &child.columns);
            table.keys.primary.contains(name)
                || referenced.any(|[_, key]| key.eq_ignore_ascii_case(name))
        };
        let mut own = table.clone();
        own.columns
            .retain(|column| column.generated.is_none() || is_key(&column.name));
        let mut chosen = Self {
            projection: Projection::new(own.columns.iter().map(Some)),
            table: own,
            rows: BTreeMap::new(),
            children,
        };
        let clauses = format!(
            "{STORED_ORDER} LIMIT {}",
            wanted.last().map_or(0, |last| last + 1)
        );
        chosen.rows = chosen.select(client, &clauses, |position| wanted.contains(&position))?;
        Ok(chosen)
    }

    /// Locks the rows. Fails if another session has changed one: a write would see that change, which no search has seen.
    pub(super) fn lock(&self, client: &mut Client) -> Result<(), Failure> {
        let mut current = BTreeSet::new();
        for (condition, _) in batches(self.rows.values().map(|row| self.condition(row))) {
            let locked = self.select(client, &format!("WHERE {condition} FOR UPDATE"), |_| true)?;
            current.extend(locked.into_values());
        }
        match self.rows.values().all(|row| current.contains(row)) {
            true => Ok(()),
            false => Err(Failure::new(
                "another session has changed one of the rows",
                "the database is unchanged; run the command again",
            )),
        }
    }

    /// Returns the statements that apply `UPDATE … SET …` or `DELETE FROM …` to the rows at some positions.
    pub(super) fn statements(&self, action: &str, positions: &[u64]) -> Vec<String> {
        let conditions = batches(self.at(positions).map(|row| self.condition(row)));
        let statement = |(condition, count)| match self.table.keys.primary.is_empty() {
            true => format!("{action} WHERE {condition} LIMIT {count}"),
            false => format!("{action} WHERE {condition}"),
        };
        conditions.into_iter().map(statement).collect()
    }

    /// Fails if any row refers to some deleted ones, even a row that is newer than the transaction.
    pub(super) fn check_children(
        &self,
        client: &mut Client,
        deleted: &[u64],
    ) -> Result<(), Failure> {
        for Child { table, columns } in &self.children {
            let refers_to = |row: &Fields| {
                let test = |[own, key]: &[String; 2]| {
                    let at = self
                        .table
                        .columns
                        .iter()
                        .position(|column| column.name.eq_ignore_ascii_case(key))?;
                    Some(format!("{} = {}", quote(own), row[at]))
                };
                Some(
                    columns
                        .iter()
                        .map(test)
                        .collect::<Option<Vec<_>>>()?
                        .join(" AND "),
                )
            };
            for (condition, _) in batches(self.at(deleted).filter_map(refers_to)) {
                let sql =
                    format!("SELECT 1 FROM {table} WHERE {condition} LIMIT 1 LOCK IN SHARE MODE");
                if !client.raw_rows(&sql)?.is_empty() {
                    return Err(Failure::new(
                        format!("a row of {table} refers to a row that would be deleted"),
                        "the database is unchanged; if that row is new, run the command again; if it is in another database, erase the person there first; if it spells the key differently, correct it",
                    ));
                }
            }
        }
        Ok(())
    }

    fn at(&self, positions: &[u64]) -> impl Iterator<Item = &Fields> {
        positions
            .iter()
            .filter_map(|position| self.rows.get(position))
    }

    fn select(
        &self,
        client: &mut Client,
        clauses: &str,
        is_wanted: impl Fn(u64) -> bool,
    ) -> Result<BTreeMap<u64, Fields>, Failure> {
        let sql = format!(
            "SELECT {} FROM {} {clauses}",
            self.projection.sql,
            quote(&self.table.name)
        );
        let (mut rows, mut position) = (BTreeMap::new(), 0);
        client.for_each_row(sql, &mut |mut row| {
            if is_wanted(position) {
                let mut lines = Vec::new();
                self.projection.write(&mut row, b'\n', &mut lines)?;
                let lines = String::from_utf8_lossy(&lines);
                rows.insert(position, lines.lines().map(str::to_owned).collect());
            }
            position += 1;
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(rows)
    }

    fn condition(&self, row: &Fields) -> String {
        let key = &self.table.keys.primary;
        let columns = self.table.columns.iter().zip(row);
        let columns = columns.filter(|(column, _)| key.is_empty() || key.contains(&column.name));
        Vec::from_iter(columns.map(|(column, field)| equals(column, field, key.is_empty())))
            .join(" AND ")
    }
}

/// Compares a column with its field. With `is_exact`, texts that only their collation considers equal do not match.
fn equals(column: &Column, field: &str, is_exact: bool) -> String {
    let name = quote(&column.name);
    match (Kind::of(&column.native_type), field.parse::<f64>()) {
        (Kind::Float, Ok(number)) => format!("{name}*1e0 = {:e}", f64::from(number as f32)),
        (Kind::Double, Ok(number)) => format!("{name}*1e0 = {number:e}"),
        _ if is_exact && field.starts_with('X') => format!("CAST({name} AS BINARY) = {field}"),
        _ if is_exact && field.starts_with('\'') => {
            format!("CAST(CONVERT({name} USING utf8mb4) AS BINARY) = _binary{field}")
        }
        _ => format!("{name} <=> {field}"),
    }
}

/// Joins conditions with `OR`, and counts them. Equal ones get into the same batch.
fn batches(conditions: impl Iterator<Item = String>) -> Vec<(String, usize)> {
    let mut counts = BTreeMap::<String, usize>::new();
    conditions.for_each(|condition| *counts.entry(condition).or_default() += 1);
    let mut batches: Vec<(String, usize)> = Vec::new();
    for (condition, count) in counts {
        match batches.last_mut() {
            Some((sql, rows)) if *rows < BATCH_ROWS_MAX && sql.len() < BATCH_LEN => {
                sql.extend([" OR ", &condition]);
                *rows += count;
            }
            _ => batches.push((condition, count)),
        }
    }
    batches
}

fn children(client: &mut Client, table: &str) -> Result<Vec<Child>, Failure> {
    let rows = client.rows(
        "SELECT REFERENCED_TABLE_NAME, TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_NAME, COLUMN_NAME, REFERENCED_COLUMN_NAME \
         FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_SCHEMA = DATABASE()",
    )?;
    let mut keys = BTreeMap::<_, Vec<_>>::new();
    for [parent, database, child, name, column, key] in rows {
        if parent == table {
            let child = format!("{}.{}", quote(&database), quote(&child));
            keys.entry((child, name)).or_default().push([column, key]);
        }
    }
    Ok(keys
        .into_iter()
        .map(|((table, _), columns)| Child { table, columns })
        .collect())
}
