//! Deletes and overwrites rows of SQLite, and removes their old bytes from its files.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, params_from_iter, types::Value as SqlValue};
use snapshot::source::SourceError;
use tables::{
    database::Edit,
    rows::{TableDescription, Value, ValueKind},
};

use super::{database, database::SqliteDatabase};
use crate::sqlite::{message, quoted, table::ROWID_NAMES, text_indexes::TextIndex};

/// Table with samples of indexed values, which `ANALYZE` writes.
const SAMPLES: &str = "sqlite_stat4";
/// Start of the names of the indexes of [`pin_rowids`].
const PIN: &str = "souverain_keeps_rowids_of_";

impl SqliteDatabase {
    pub(super) fn edit_rows(&mut self, edits: &[Edit]) -> Result<(), SourceError> {
        let (connection, tables) = (&self.reader.connection, &self.description.tables);
        let failed = |table: usize| {
            move |cause| refused(format!("cannot change table {}", tables[table].name), cause)
        };
        // Find all rows first, because each change moves the rows behind it.
        let mut positions = BTreeMap::<usize, BTreeSet<u64>>::new();
        for edit in edits {
            positions.entry(edit.table).or_default().extend(&edit.rows);
        }
        let mut keys = BTreeMap::new();
        for (table, rows) in positions {
            let found = RowKeys::read(connection, &tables[table], &rows);
            keys.insert(table, found.map_err(failed(table))?);
        }
        let indexes = TextIndex::all(connection).map_err(self.reader.source.failed())?;
        for edit in edits {
            let table = &tables[edit.table];
            // A full-text table must change its content itself.
            let owner = (table.name.strip_suffix("_content"))
                .filter(|name| indexes.iter().any(|one| one.name == *name));
            let applied =
                keys[&edit.table].apply(connection, owner.unwrap_or(&table.name), table, edit);
            applied.map_err(failed(edit.table))?;
        }
        if let Some(table) = tables.iter().position(|table| table.name == SAMPLES) {
            let deleted = connection.execute_batch(&format!("DELETE FROM {SAMPLES}"));
            deleted.map_err(failed(table))?;
        }
        Ok(())
    }

    pub(super) fn commit_erasure(&self) -> Result<Vec<String>, SourceError> {
        let (connection, path) = (&self.reader.connection, self.reader.source.path.display());
        let commit = || {
            for index in TextIndex::all(connection)? {
                index.purge(connection)?;
            }
            pin_rowids(connection)?;
            connection.execute_batch("COMMIT")
        };
        commit().map_err(|cause| database(format!("cannot change {path}"), cause))?;
        // Earlier updates can have left copies of the rows in free space, and in the write-ahead log.
        let checkpoint =
            |()| connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0));
        let vacuumed = connection.execute_batch("VACUUM");
        let unpinned = unpin_rowids(connection);
        let reason = match vacuumed.and(unpinned).and_then(checkpoint) {
            Ok(false) => return Ok(Vec::new()),
            Ok(true) => "another program reads the database".to_owned(),
            Err(cause) => message(&cause),
        };
        Ok(vec![format!(
            "the files of {path} may still contain old bytes of the rows: {reason}; later, run \
             `VACUUM; PRAGMA wal_checkpoint(TRUNCATE)` in it, unless the application uses hidden rowids"
        )])
    }
}

/// Gives an empty index to each table without a key or an index. `VACUUM` renumbers the rowids of just these tables.
fn pin_rowids(connection: &Connection) -> rusqlite::Result<()> {
    let bare = "SELECT name FROM pragma_table_list t WHERE schema = 'main' AND type = 'table' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'
        AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name)) AND NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE pk)";
    for table in names(connection, bare)? {
        let index = quoted(&format!("{PIN}{table}"));
        let table = quoted(&table);
        connection.execute_batch(&format!("CREATE INDEX main.{index} ON {table}(+0) WHERE 0"))?;
    }
    Ok(())
}

fn unpin_rowids(connection: &Connection) -> rusqlite::Result<()> {
    let pins =
        format!("SELECT name FROM main.sqlite_master WHERE type = 'index' AND name GLOB '{PIN}*'");
    for index in names(connection, &pins)? {
        connection.execute_batch(&format!("DROP INDEX main.{}", quoted(&index)))?;
    }
    Ok(())
}

fn names(connection: &Connection, sql: &str) -> rusqlite::Result<Vec<String>> {
    let mut select = connection.prepare(sql)?;
    select.query_map([], |row| row.get(0))?.collect()
}

/// Values that name some rows of a table: the rowid, or else the primary key.
struct RowKeys {
    columns: Vec<String>,
    by_position: BTreeMap<u64, Vec<SqlValue>>,
}

impl RowKeys {
    fn read(
        connection: &Connection,
        table: &TableDescription,
        wanted: &BTreeSet<u64>,
    ) -> rusqlite::Result<Self> {
        let name = quoted(&table.name);
        let all = connection.prepare(&format!("SELECT * FROM main.{name}"))?;
        let is_rowid = |alias: &&str| {
            all.column_index(alias).is_err()
                && connection
                    .prepare(&format!("SELECT {alias} FROM main.{name}"))
                    .is_ok()
        };
        let columns: Vec<String> = match ROWID_NAMES.into_iter().find(is_rowid) {
            Some(alias) => vec![alias.to_owned()],
            None => table
                .keys
                .primary
                .iter()
                .map(|column| quoted(column))
                .collect(),
        };
        // With fewer columns, SQLite could read a table without rowid in the order of another index.
        let sql = format!(
            "SELECT {}, * FROM main.{name} NOT INDEXED",
            columns.join(", ")
        );
        let mut select = connection.prepare(&sql)?;
        let (mut rows, mut position, mut by_position) = (select.query([])?, 0, BTreeMap::new());
        while let Some(row) = rows.next()? {
            if wanted.contains(&position) {
                let key = (0..columns.len()).map(|column| row.get(column));
                by_position.insert(position, key.collect::<Result<_, _>>()?);
            }
            position += 1;
        }
        Ok(Self {
            columns,
            by_position,
        })
    }

    fn apply(
        &self,
        connection: &Connection,
        name: &str,
        table: &TableDescription,
        edit: &Edit,
    ) -> rusqlite::Result<()> {
        let name = quoted(name);
        let values = edit.values.as_deref().unwrap_or_default();
        let assignments = values
            .iter()
            .map(|(column, _)| format!("{} = ?", quoted(&table.columns[*column].name)));
        let action = match edit.values {
            // `OR ABORT` overrides `ON CONFLICT REPLACE`, which would delete the rows of others.
            Some(_) => format!(
                "UPDATE OR ABORT main.{name} SET {}",
                assignments.collect::<Vec<_>>().join(", ")
            ),
            None => format!("DELETE FROM main.{name}"),
        };
        let conditions: Vec<String> = self
            .columns
            .iter()
            .map(|column| format!("{column} = ?"))
            .collect();
        let mut statement =
            connection.prepare(&format!("{action} WHERE {}", conditions.join(" AND ")))?;
        for key in edit.rows.iter().filter_map(|row| self.by_position.get(row)) {
            let values = values
                .iter()
                .map(|(_, value)| value.as_ref().map_or(SqlValue::Null, to_sql));
            statement.execute(params_from_iter(values.chain(key.iter().cloned())))?;
        }
        Ok(())
    }
}

fn to_sql(value: &Value<'_>) -> SqlValue {
    let text = &*value.text;
    let converted = match value.kind {
        ValueKind::Number => text
            .parse()
            .map(SqlValue::Integer)
            .or_else(|_| text.parse().map(SqlValue::Real))
            .ok(),
        ValueKind::Binary => text
            .strip_prefix("\\x")
            .and_then(|digits| {
                data_encoding::HEXLOWER_PERMISSIVE
                    .decode(digits.as_bytes())
                    .ok()
            })
            .map(SqlValue::Blob),
        ValueKind::Text | ValueKind::Json => None,
    };
    converted.unwrap_or_else(|| SqlValue::Text(text.to_owned()))
}

fn refused(what: String, cause: rusqlite::Error) -> SourceError {
    if cause.sqlite_error_code() != Some(rusqlite::ErrorCode::ConstraintViolation) {
        return database(what, cause);
    }
    let hint = "the database is unchanged; check the constraints and triggers of the table";
    SourceError::Database {
        what,
        hint: Some(hint.to_owned()),
        cause: Box::new(cause),
    }
}
