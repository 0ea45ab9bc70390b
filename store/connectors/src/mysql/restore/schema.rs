//! Reads the SQL of a snapshot into its parts. Refuses all statements that no export writes.

use std::{collections::BTreeMap, io::Read};

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, TargetError};
use tables::sql::{Cursor, Token, span};

use crate::mysql::{
    definition::{Definition, word_after},
    lexer::tokens,
    object::{Context, Object, ObjectKind},
    old_collation::OldCollation,
    script,
};

/// Maximum size of a stream of SQL in bytes.
const SIZE_MAX: u64 = 128 << 20;
/// Number of characters of a statement that an error shows.
const SHOWN_LEN: usize = 40;

#[derive(Debug, Default)]
pub(crate) struct Schema {
    /// Default collation of the database.
    pub(super) collation: Option<String>,
    /// Options of each sequence.
    pub(super) sequences: BTreeMap<String, String>,
    pub(super) tables: BTreeMap<String, Definition>,
    /// Next value of `AUTO_INCREMENT` by table.
    pub(super) counters: BTreeMap<String, u64>,
    /// Arguments of `SETVAL` after each sequence.
    pub(super) positions: BTreeMap<String, String>,
    pub(super) objects: Vec<Object>,
    /// Set if the SQL implies another collation than it would in the target.
    pub(super) old_collation: Option<OldCollation>,
    /// Settings for the next object.
    context: Context,
}

impl Schema {
    /// Adds the statements of a stream.
    pub(crate) fn read(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<(), TargetError> {
        let (mut sql, hostile) = (Vec::new(), |what: &str| {
            TargetError::hostile(&meta.name, what)
        });
        let read = content.take(SIZE_MAX + 1).read_to_end(&mut sql);
        if read.map_err(TargetError::unreadable(&meta.name))? as u64 > SIZE_MAX {
            return Err(hostile("it has more than 128 MiB of SQL"));
        }
        let sql = String::from_utf8(sql).map_err(|_| hostile("it is not UTF-8"))?;
        self.add(&sql).map_err(|what| hostile(&what))
    }

    pub(crate) fn add(&mut self, sql: &str) -> Result<(), String> {
        for span in script::statements(sql)? {
            let unmarked = script::unmarked(&sql[span]);
            let (statement, is_block) = script::content(&unmarked);
            let old = self.old_collation.as_mut();
            let explicit = old.map(|old| old.write_out(statement));
            let statement = explicit.as_deref().unwrap_or(statement);
            let added = match Object::parse(statement, self.context.clone()) {
                Some(object)
                    if object.is_qualified || is_block && object.kind == ObjectKind::View =>
                {
                    None
                }
                Some(object) => {
                    self.objects.push(object);
                    Some(())
                }
                None if is_block => None,
                None => self.add_plain(statement),
            };
            let start = || String::from_iter(statement.chars().take(SHOWN_LEN));
            added.ok_or_else(|| format!("the statement {:?}… is not allowed", start()))?;
        }
        Ok(())
    }

    fn add_plain(&mut self, sql: &str) -> Option<()> {
        let tokens = tokens(sql);
        let mut cursor = Cursor(&tokens);
        if cursor.take("SET") {
            cursor
                .items()
                .into_iter()
                .try_for_each(|item| self.set(item))?;
        } else if cursor.take("ALTER DATABASE CHARACTER SET") {
            self.collation = word_after(sql, "COLLATE");
        } else if cursor.take("CREATE SEQUENCE") {
            let name = cursor.next().filter(|_| !cursor.take("."))?.text.clone();
            self.sequences.insert(name, sql[span(cursor.0)].to_owned());
        } else if cursor.take("CREATE TABLE") {
            // These would fill the table from a query, or put its files anywhere.
            let is_foreign = |token: &Token| ["SELECT", "TABLE"].iter().any(|word| token.is(word));
            let table = Definition::parse(sql).filter(|_| !cursor.0.iter().any(is_foreign))?;
            let is_plain = !table.is_remote() && !table.has("DIRECTORY") && !table.has("VALUES");
            (is_plain && self.tables.insert(table.name.clone(), table).is_none()).then_some(())?;
        } else if cursor.take("ALTER TABLE") {
            let name = cursor.next().filter(|_| cursor.take("AUTO_INCREMENT ="))?;
            self.counters
                .insert(name.text.clone(), sql[span(cursor.0)].parse().ok()?);
        } else {
            let mut arguments = Cursor(cursor.take("DO SETVAL").then(|| cursor.group())??);
            let name = arguments
                .next()
                .filter(|_| arguments.take(",") && cursor.0.is_empty())?;
            let numbers = &sql[span(arguments.0)];
            numbers
                .split(',')
                .try_for_each(|number| number.trim().parse::<i128>().ok().map(drop))?;
            self.positions.insert(name.text.clone(), numbers.to_owned());
        }
        Some(())
    }

    /// Notes a setting for objects. The import has its own settings for everything else.
    fn set(&mut self, item: &[Token]) -> Option<()> {
        let [name, _, value] = item else {
            return Cursor(item).take("NAMES utf8mb4").then_some(());
        };
        let setting = match &*name.text.to_ascii_lowercase() {
            "sql_mode" => &mut self.context.sql_mode,
            "character_set_client" => &mut self.context.charset,
            "collation_connection" => &mut self.context.collation,
            "time_zone" => &mut self.context.time_zone,
            other => return (other == "foreign_key_checks").then_some(()),
        };
        setting.clone_from(&value.text);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_statements_that_reach_beyond_the_schema() {
        for sql in [
            "DROP DATABASE other;",
            "#mysql9 CREATE VIEW v AS SELECT 1\n#mysql9 ; DROP DATABASE other;",
            "#mysql9 #mysql9 a\nDROP DATABASE other;",
            "SET GLOBAL general_log=1;",
            "SET sql_mode=(SELECT 1);",
            "CREATE TABLE other.t (a int);",
            "CREATE TABLE t (a int) AS SELECT 1;",
            "CREATE TABLE t (a int) ENGINE=InnoDB ENGINE=FEDERATED;",
            "CREATE TABLE t (a int) DATA DIRECTORY='/x';",
            "CREATE VIEW other.v AS SELECT 1;",
            "CREATE TRIGGER x AFTER INSERT ON other.t FOR EACH ROW DO 1;",
            "CREATE FUNCTION f RETURNS INTEGER SONAME 'f.so';",
            "ALTER TABLE t AUTO_INCREMENT=1, RENAME other.t;",
            "DO SETVAL(s, f(), 0);",
            "DELIMITER ;;\nCREATE TABLE t (a int); DO 1\n;;\nDELIMITER ;",
        ] {
            assert!(Schema::default().add(sql).is_err(), "{sql}");
        }
    }
}
