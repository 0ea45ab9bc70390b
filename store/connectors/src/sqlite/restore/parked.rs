//! Keeps the schema of a new database small while an import creates thousands of tables and indexes.
//!
//! Each `CREATE` makes SQLite go through all of `sqlite_master`, and through all tables in its memory. So the time grows with
//! the square of their number. A statement needs only its own table, and the rows of the others can be *parked* meanwhile.

use std::collections::BTreeMap;

use rusqlite::{Connection, config::DbConfig, params_from_iter, types::Value};
use tables::sql::lexer::unquoted;

use crate::sqlite::script::significant;

/// Number of new objects after which rows are parked.
const OBJECTS_MAX: usize = 64;
/// Maximum number of rows of one table. Loading more of them again and again would take longer than parking saves.
const TABLE_ROWS_MAX: usize = 128;
/// Condition for the rows to park. The last row stays, so that new rows get higher numbers. `AUTOINCREMENT` would create a
/// second `sqlite_sequence`.
const IS_IDLE: &str = "tbl_name COLLATE NOCASE NOT IN \
     ('sqlite_sequence', (SELECT tbl_name FROM main.sqlite_master ORDER BY rowid DESC LIMIT 1))";

/// Row of `sqlite_master`, after its rowid.
type Row = Vec<Value>;

/// Rows of `sqlite_master` in a new database. Only `CREATE` statements may run while any are parked.
#[derive(Debug)]
pub(super) struct ParkedRows {
    is_enabled: bool,
    /// Number of objects since rows were last parked or put back.
    created: usize,
    /// Rows of each table or view, with those of its indexes and triggers, by its name in lower case.
    rows: BTreeMap<String, Vec<Row>>,
}

impl ParkedRows {
    pub(super) fn new(is_enabled: bool) -> Self {
        Self {
            is_enabled,
            created: 0,
            rows: BTreeMap::new(),
        }
    }

    /// Prepares a `CREATE` statement of the kind `what`: parks rows if there are many, and puts back those that it needs.
    pub(super) fn prepare(
        &mut self,
        connection: &Connection,
        what: &str,
        statement: &str,
    ) -> rusqlite::Result<()> {
        self.created += 1;
        let table = matches!(what, "INDEX" | "TRIGGER")
            .then(|| table_of(statement))
            .flatten();
        let table = table.unwrap_or_default();
        if !self.is_enabled || (self.created < OBJECTS_MAX && !self.rows.contains_key(&table)) {
            return Ok(());
        }
        let mut longest = 0;
        change_schema(connection, || {
            longest = self.park(connection)?;
            insert(connection, self.rows.remove(&table).unwrap_or_default())
        })?;
        self.created = 0;
        match longest > TABLE_ROWS_MAX {
            true => self.stop(connection),
            false => Ok(()),
        }
    }

    /// Makes the schema complete again. Fails if it has two tables, indexes or triggers with the same name.
    pub(super) fn put_back(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        self.created = 0;
        if self.rows.is_empty() {
            return Ok(());
        }
        let rows = std::mem::take(&mut self.rows).into_values().flatten();
        change_schema(connection, || insert(connection, rows))
    }

    /// Puts the rows back, and parks no further ones.
    pub(super) fn stop(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        self.is_enabled = false;
        self.put_back(connection)
    }

    /// Returns the highest number of rows among the newly parked tables.
    fn park(&mut self, connection: &Connection) -> rusqlite::Result<usize> {
        let idle = format!("FROM main.sqlite_master WHERE {IS_IDLE}");
        let mut select = connection.prepare(&format!("SELECT rowid, * {idle}"))?;
        let (width, mut longest) = (select.column_count(), 0);
        let mut found = select.query([])?;
        while let Some(row) = found.next()? {
            let table = row.get::<_, String>(3)?.to_ascii_lowercase();
            let rows = self.rows.entry(table).or_default();
            rows.push((0..width).map(|at| row.get(at)).collect::<Result<_, _>>()?);
            longest = longest.max(rows.len());
        }
        connection.execute(&format!("DELETE {idle}"), [])?;
        Ok(longest)
    }
}

/// Returns the table of an index or a trigger, in lower case.
fn table_of(statement: &str) -> Option<String> {
    let mut tokens = significant(statement);
    tokens.find(|token| token.eq_ignore_ascii_case("ON"))?;
    let name = match [tokens.next(), tokens.next(), tokens.next()] {
        [_, Some("."), name] | [name, ..] => name?,
    };
    Some(unquoted(name)?.to_ascii_lowercase())
}

fn insert(connection: &Connection, rows: impl IntoIterator<Item = Row>) -> rusqlite::Result<()> {
    let mut insert = connection.prepare(
        "INSERT INTO main.sqlite_master(rowid, type, name, tbl_name, rootpage, sql) \
         VALUES(?1, ?2, ?3, ?4, ?5, ?6)",
    )?;
    rows.into_iter()
        .try_for_each(|row| insert.execute(params_from_iter(row)).map(drop))
}

/// Lets `change` write to `sqlite_master`, and then loads the schema from it.
fn change_schema(
    connection: &Connection,
    change: impl FnOnce() -> rusqlite::Result<()>,
) -> rusqlite::Result<()> {
    let setting = DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA;
    let was_writable = connection.db_config(setting)?;
    connection.set_db_config(setting, true)?;
    change()?;
    // This also turns the setting off, with which SQLite would ignore errors in the schema.
    connection.execute_batch("PRAGMA writable_schema=RESET")?;
    connection.prepare("SELECT 1 FROM main.sqlite_master")?;
    connection.set_db_config(setting, was_writable).map(drop)
}
