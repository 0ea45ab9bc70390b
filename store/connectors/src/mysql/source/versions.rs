//! Lets the server hash the values of each row, so that it sends only keys and hashes.

use protocol::manifest::Column;
use snapshot::source::SourceError;
use tables::database::{VersionScan, VersionVisitor, parse_version};

use super::{Transaction, database::STORED_ORDER, transaction::begin_line};
use crate::mysql::{
    column::Kind,
    failure::{Failure, failed},
    literal::{SUFFIX, quote, quote_all},
    projection::Projection,
    table,
};

impl Transaction {
    /// Returns `None` if the server cannot hash the exact values of a table.
    pub(super) fn versions(
        &mut self,
        scan: VersionScan<'_>,
        visit: &mut VersionVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        let table = &self.description.tables[scan.table];
        let mut line = table::prefix(&table.name, &table.columns).into_bytes();
        let values: Vec<String> = table
            .row_columns()
            .map(exact_value)
            .collect::<Option<_>>()?;
        if values.is_empty() || line.contains(&b'\n') {
            return None;
        }
        // A result above `max_allowed_packet` is NULL. Such a row must always count as changed.
        let mut version = format!(
            "CAST(CONV(LEFT(SHA2(IFNULL(CONCAT_WS(_binary',',{}),CAST(UUID() AS BINARY)),256),16),16,10) AS UNSIGNED)",
            values.join(",")
        );
        let columns = table.row_columns().enumerate();
        let needed = Vec::from_iter(
            columns.map(|(at, column)| scan.columns.contains(&at).then_some(column)),
        );
        // A collation can take the keys of two tenants for the same.
        let are_numbers = needed
            .iter()
            .flatten()
            .all(|column| Kind::of(&column.native_type) == Kind::Integer);
        let mut groups = String::new();
        if scan.may_merge && are_numbers {
            version = format!("SUM({version})");
            groups = if scan.columns.is_empty() {
                "HAVING COUNT(*) > 0".to_owned()
            } else {
                format!(
                    "GROUP BY {}",
                    quote_all(needed.iter().flatten().map(|column| &column.name))
                )
            };
        }
        let projection = Projection::new(needed);
        let sql = format!(
            "SELECT {version},{} FROM {} {STORED_ORDER} {groups}",
            projection.sql,
            quote(&table.name)
        );
        let prefix_len = line.len();
        let read = self.client.for_each_row(sql, &mut |mut row| {
            let version = row.value()?.and_then(parse_version).ok_or_else(|| {
                Failure::new(
                    "the hash of a row is no number",
                    "check that the server has the function SHA2",
                )
            })?;
            begin_line(&mut line, prefix_len, row.0.len())?;
            projection.write(&mut row, b',', &mut line)?;
            line.extend_from_slice(SUFFIX);
            Ok(visit(&line, version))
        });
        let failed = failed(format!("cannot read table {}", table.name));
        Some(
            read.map(drop)
                .map_err(Failure::without_value)
                .map_err(failed),
        )
    }
}

/// Returns arguments of `CONCAT_WS` that differ for any two values of a column. That function skips NULL.
fn exact_value(column: &Column) -> Option<String> {
    let name = quote(&column.name);
    let is_short = ["char", "varchar", "binary", "varbinary"]
        .iter()
        .any(|start| column.native_type.starts_with(start));
    let value = match Kind::of(&column.native_type) {
        Kind::Spatial | Kind::Other => return None,
        // The length tells a comma in the value from one after it.
        Kind::Text | Kind::Binary if is_short => {
            return Some(format!("IFNULL(LENGTH({name}),-1),CAST({name} AS BINARY)"));
        }
        Kind::Text | Kind::Binary | Kind::Json => format!("SHA2({name},256)"),
        // The server prints only six digits of a FLOAT.
        Kind::Float | Kind::Double => format!("{name}*1e0"),
        Kind::Bit | Kind::Enum | Kind::Set => format!("CAST({name} AS UNSIGNED)"),
        Kind::Integer
        | Kind::Decimal
        | Kind::Year
        | Kind::Date
        | Kind::DateTime
        | Kind::Timestamp
        | Kind::Time => name,
    };
    Some(format!("IFNULL(CAST({value} AS BINARY),'')"))
}
