//! Imports tables and indexes that have a collation of the application.

use snapshot::target::TargetError;
use tables::sql::lexer::{tokens, unquoted};

use super::DatabaseImport;
use crate::sqlite::{collation, quoted, script::significant};

impl DatabaseImport {
    /// Returns true if the declaration of a table names a collation of the application.
    pub(super) fn has_own_collation(&self, table: &str) -> Result<bool, TargetError> {
        if self.stand_ins.is_empty() {
            return Ok(false);
        }
        let sql = self.stored_sql("table", table)?.unwrap_or_default();
        Ok(collation::names(&sql).next().is_some())
    }

    /// Returns a unique index as an ordinary one, if it can depend on a stand-in. A condition or an expression can then result
    /// in duplicates that the application does not have. Its `REINDEX` checks the uniqueness.
    pub(super) fn without_unique(&self, statement: &str) -> Result<Option<String>, TargetError> {
        let is = |word: &'static str| move |token: &str| token.eq_ignore_ascii_case(word);
        if !significant(statement).nth(1).is_some_and(is("UNIQUE")) {
            return Ok(None);
        }
        // The tokens are `CREATE UNIQUE INDEX name ON table`.
        let table = significant(statement).nth(5).and_then(unquoted);
        if collation::names(statement).next().is_none()
            && !self.has_own_collation(&table.unwrap_or_default())?
        {
            return Ok(None);
        }
        let mut parts: Vec<&str> = tokens(statement).map(|(_, token)| token).collect();
        let unique = parts.iter().copied().position(is("UNIQUE"));
        parts.remove(unique.expect("the second word"));
        Ok(Some(parts.concat()))
    }

    /// Declares an index unique that was created from the result of [`Self::without_unique`].
    pub(super) fn declare_unique(&self, index: &str) -> Result<(), TargetError> {
        // SQLite stores the first two words as `CREATE INDEX`.
        let update = "UPDATE main.sqlite_master SET sql = 'CREATE UNIQUE' || substr(sql, 7) \
                      WHERE type = 'index' AND name = ?1";
        self.set("writable_schema=ON")?;
        let updated = self.connection.execute(update, [index]);
        self.set("writable_schema=OFF")?;
        updated.map(drop).map_err(self.failed())
    }

    /// Returns the request to rebuild the indexes if a table with rows needs that. An import makes the request only once.
    pub(super) fn ask_for_reindex(&mut self, table: &str) -> Result<Option<String>, TargetError> {
        if self.stand_ins.is_empty()
            || self.has_asked_for_reindex
            || !self.has_index_in_doubt(table).map_err(self.failed())?
        {
            return Ok(None);
        }
        self.has_asked_for_reindex = true;
        Ok(Some(self.stand_ins.reindex_request(self.location.path())))
    }

    fn has_index_in_doubt(&self, table: &str) -> rusqlite::Result<bool> {
        let indexes = format!("PRAGMA main.index_list({})", quoted(table));
        if !self.connection.prepare(&indexes)?.exists([])? {
            return Ok(false);
        }
        let query = "SELECT sql FROM main.sqlite_master WHERE tbl_name = ?1 COLLATE NOCASE \
                     AND type IN ('table', 'index') AND sql IS NOT NULL";
        let mut select = self.connection.prepare(query)?;
        let statements = select.query_map([table], |row| row.get(0))?;
        let statements: Vec<String> = statements.collect::<Result<_, _>>()?;
        Ok(statements
            .iter()
            .any(|sql| collation::names(sql).next().is_some()))
    }
}
