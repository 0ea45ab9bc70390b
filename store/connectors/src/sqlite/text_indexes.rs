//! Keeps the words of erased rows out of full-text indexes.

use rusqlite::Connection;

use super::{message, quoted, source::module};

/// Virtual table for full-text search.
pub(super) struct TextIndex {
    pub(super) name: String,
    is_fts5: bool,
}

impl TextIndex {
    pub(super) fn all(connection: &Connection) -> rusqlite::Result<Vec<Self>> {
        let sql = "SELECT name, sql FROM main.sqlite_master WHERE type = 'table' AND rootpage = 0";
        let mut select = connection.prepare(sql)?;
        let mut indexes = Vec::new();
        for row in select.query_map([], |row| Ok((row.get(0)?, row.get::<_, String>(1)?)))? {
            let (name, sql) = row?;
            let module = module(&sql).unwrap_or_default().to_lowercase();
            if ["fts3", "fts4", "fts5"].contains(&&*module) {
                let is_fts5 = module == "fts5";
                indexes.push(Self { name, is_fts5 });
            }
        }
        Ok(indexes)
    }

    /// Removes the words of deleted rows, which are otherwise only marked as deleted.
    pub(super) fn purge(&self, connection: &Connection) -> rusqlite::Result<()> {
        let is_kept_current = "SELECT count(*) FROM main.sqlite_master
            WHERE name = ?1 || '_content' OR type = 'trigger' AND instr(lower(sql), lower(?1))";
        // An index without content refuses this.
        if !connection.query_row(is_kept_current, [&self.name], |row| row.get(0))? {
            let _ = self.run(connection, "rebuild");
        }
        self.run(connection, "optimize")
    }

    /// Builds an index again that erasures have emptied. Returns a warning if that is impossible.
    pub(super) fn restore(&self, connection: &Connection) -> Option<String> {
        let has_rows = |ending: &str, condition: &str| {
            let part = quoted(&format!("{}_{ending}", self.name));
            let sql = format!("SELECT EXISTS (SELECT 1 FROM main.{part} WHERE {condition})");
            connection.query_row(&sql, [], |row| row.get::<_, bool>(0))
        };
        let is_emptied = if self.is_fts5 {
            !has_rows("data", "id = 1").ok()?
        } else {
            !has_rows("segdir", "1").ok()? && has_rows("content", "1").unwrap_or(true)
        };
        if !is_emptied {
            return None;
        }
        // The import has written the table into the schema, where SQLite does not see it yet.
        let rebuild = connection
            .execute_batch("PRAGMA writable_schema=RESET")
            .and_then(|()| self.run(connection, "rebuild"));
        let cause = rebuild.err().filter(|_| self.is_fts5)?;
        // This makes an index without content usable again.
        let _ = self.run(connection, "delete-all");
        Some(format!(
            "the full-text index {} is empty, because it had words of erased persons: {}; let the application fill it again",
            self.name,
            message(&cause)
        ))
    }

    fn run(&self, connection: &Connection, command: &str) -> rusqlite::Result<()> {
        let name = quoted(&self.name);
        connection.execute_batch(&format!(
            "INSERT INTO main.{name}({name}) VALUES('{command}')"
        ))
    }
}
