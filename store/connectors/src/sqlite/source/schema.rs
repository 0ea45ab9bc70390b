//! Reads the schema, and writes the parts of the script before and after the rows.

use std::{collections::BTreeMap, fmt::Write};

use protocol::manifest::{SourceWarning, WarningKind};
use rusqlite::{Connection, config::DbConfig};

use super::collations::Marks;
use crate::sqlite::{
    Encoding,
    collation::{ASK_FOR_REINDEX, RESTORE_NAMES, StandIns},
    literal, message,
    script::{STATEMENT_LEN_MAX, creates_virtual, to_script},
    table::Table,
};

/// Entry of the schema.
#[derive(Debug)]
pub(super) struct Object {
    pub(super) kind: String,
    pub(super) name: String,
    pub(super) table: String,
    pub(super) sql: String,
}

impl Object {
    pub(super) fn all(connection: &Connection) -> rusqlite::Result<Vec<Self>> {
        connection
            .prepare(
                "SELECT type, name, tbl_name, sql FROM main.sqlite_master \
                 WHERE sql IS NOT NULL ORDER BY rowid",
            )?
            .query_map([], |row| {
                Ok(Self {
                    kind: row.get(0)?,
                    name: row.get(1)?,
                    table: row.get(2)?,
                    sql: row.get(3)?,
                })
            })?
            .collect()
    }

    pub(super) fn is_virtual(&self) -> bool {
        self.kind == "table" && creates_virtual(&self.sql)
    }

    /// Returns true for tables that SQLite creates itself. `CREATE TABLE` refuses their names unless
    /// `writable_schema` is on.
    pub(super) fn is_internal(&self) -> bool {
        self.name
            .get(..7)
            .is_some_and(|start| start.eq_ignore_ascii_case("sqlite_"))
    }
}

/// Returns the tables with rows. `sqlite_sequence` is the last, because inserting into other tables changes
/// it.
pub(super) fn tables(objects: &[Object]) -> impl Iterator<Item = &str> {
    let stored = objects
        .iter()
        .filter(|o| o.kind == "table" && !o.is_virtual())
        .map(|o| o.name.as_str());
    let is_sequence = |name: &&str| *name == "sqlite_sequence";
    let last = stored.clone().filter(is_sequence);
    stored.filter(move |name| !is_sequence(name)).chain(last)
}

/// Parts of the script before and after the rows.
#[derive(Debug, Default)]
pub(super) struct Script {
    pub(super) before: String,
    pub(super) after: String,
    pub(super) warnings: Vec<SourceWarning>,
    pub(super) too_long: Option<String>,
}

impl Script {
    pub(super) fn new(
        connection: &Connection,
        encoding: Encoding,
        objects: &[Object],
    ) -> rusqlite::Result<Self> {
        let mut script = Self::default();
        script.settings(connection, encoding)?;
        let internal = |o: &&Object| o.kind == "table" && o.is_internal();
        if objects.iter().any(|o| internal(&o)) {
            script.before.push_str("PRAGMA writable_schema=ON;\n");
            let all = objects.iter().filter(internal);
            all.for_each(|object| script.before.push_str(&to_script(&object.sql).text));
            script.before.push_str("PRAGMA writable_schema=OFF;\n");
        }
        let marks = Marks::choose(connection, objects)?;
        let mut fixes = String::new();
        for object in objects.iter().filter(|o| !internal(o) && !o.is_virtual()) {
            let statement = to_script(marks.sql(object));
            if statement.text.len() > STATEMENT_LEN_MAX {
                script.too_long = Some(object.name.clone());
            }
            if !statement.exact {
                fixes.push_str(&object.text_fix(encoding));
            }
            if object.kind == "table" {
                script.before.push_str(&statement.text);
            }
        }
        for kind in ["index", "view", "trigger"] {
            for object in objects.iter().filter(|o| o.kind == kind) {
                script.after.push_str(&to_script(marks.sql(object)).text);
            }
        }
        for object in objects.iter().filter(|o| o.is_virtual()) {
            fixes.push_str(&object.declaration(encoding));
        }
        if !marks.is_empty() {
            let _ = writeln!(fixes, "{RESTORE_NAMES}\n{ASK_FOR_REINDEX}");
        }
        if !fixes.is_empty() {
            let _ = write!(
                script.after,
                "PRAGMA writable_schema=ON;\n{fixes}PRAGMA writable_schema=OFF;\n"
            );
        }
        script.after.push_str("COMMIT;\n");
        let journal: String = connection.query_row("PRAGMA journal_mode", [], |row| row.get(0))?;
        if journal == "wal" {
            script.after.push_str("PRAGMA journal_mode=WAL;\n");
        }
        script.warnings = marks.warnings;
        script.warn_about_modules(objects);
        script.warn_about_functions(objects)?;
        Ok(script)
    }

    fn settings(&mut self, connection: &Connection, encoding: Encoding) -> rusqlite::Result<()> {
        let _ = writeln!(self.before, "PRAGMA encoding='{}';", encoding.name());
        for name in ["page_size", "auto_vacuum", "application_id", "user_version"] {
            let value: i64 =
                connection.query_row(&format!("PRAGMA main.{name}"), [], |row| row.get(0))?;
            let _ = writeln!(self.before, "PRAGMA {name}={value};");
        }
        self.before
            .push_str("PRAGMA foreign_keys=OFF;\nPRAGMA ignore_check_constraints=ON;\nBEGIN;\n");
        Ok(())
    }

    /// Creates the tables and indexes in memory, and warns about missing functions that a restore would need.
    fn warn_about_functions(&mut self, objects: &[Object]) -> rusqlite::Result<()> {
        let scratch = Connection::open_in_memory()?;
        scratch.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
        let mut stand_ins = StandIns::default();
        let mut by_table = BTreeMap::<String, Vec<&Object>>::new();
        for kind in ["table", "index"] {
            let is_own = |o: &&Object| o.kind == kind && !o.is_internal() && !o.is_virtual();
            for object in objects.iter().filter(is_own) {
                by_table
                    .entry(object.table.to_ascii_lowercase())
                    .or_default()
                    .push(object);
            }
        }
        // One table at a time: each object takes a page of memory, and makes the creation of all later ones slower.
        for objects in by_table.values() {
            scratch.execute_batch("BEGIN")?;
            for object in objects {
                stand_ins.add(&scratch, &object.sql)?;
                self.warnings.extend(missing_function(&scratch, object));
            }
            if !scratch.is_autocommit() {
                scratch.execute_batch("ROLLBACK")?;
            }
        }
        Ok(())
    }

    fn warn_about_modules(&mut self, objects: &[Object]) {
        let modules = objects.iter().filter(|o| o.is_virtual());
        self.warnings.extend(modules.filter_map(|object| {
            let module = module(&object.sql)?;
            let known = ["fts3", "fts4", "fts5", "rtree", "rtree_i32"];
            (!known.contains(&module.to_lowercase().as_str())).then(|| {
                WarningKind::Other.with(format!(
                    "table {} belongs to the module {module}: data that the module stores outside of \
                     the database is not exported",
                    object.name
                ))
            })
        }));
    }
}

/// Creates an object, and returns a warning if this needs a function of the application.
fn missing_function(scratch: &Connection, object: &Object) -> Option<SourceWarning> {
    let made = scratch
        .prepare(&object.sql)
        .and_then(|mut statement| statement.raw_execute());
    let cause = made
        .err()
        .filter(|cause| cause.to_string().contains("no such function"))?;
    Some(WarningKind::Other.with(format!(
        "{} {} needs a function that SQLite does not include ({}): it can only be restored where the \
         function is registered",
        object.kind,
        object.name,
        message(&cause)
    )))
}

/// Returns the module of a virtual table: the word after `USING`.
pub(in crate::sqlite) fn module(sql: &str) -> Option<&str> {
    let mut tokens = crate::sqlite::script::significant(sql).skip(4);
    tokens.find(|token| token.eq_ignore_ascii_case("using"))?;
    tokens.next()
}

impl Object {
    /// Returns the statement that declares a virtual table over its existing shadow tables.
    fn declaration(&self, encoding: Encoding) -> String {
        let table = Table::schema();
        let texts = [&self.kind, &self.name, &self.table].map(|text| text_literal(text, encoding));
        let (sql, suffix) = (text_literal(&self.sql, encoding), Table::SUFFIX);
        format!("{}{},0,{sql}{suffix}", table.prefix(), texts.join(","))
    }

    /// Returns the statement that restores the original text of a schema statement, which the script had to
    /// change.
    fn text_fix(&self, encoding: Encoding) -> String {
        let [sql, kind, name] =
            [&self.sql, &self.kind, &self.name].map(|text| text_literal(text, encoding));
        format!("UPDATE sqlite_master SET sql={sql} WHERE type={kind} AND name={name};\n")
    }
}

fn text_literal(text: &str, encoding: Encoding) -> String {
    let mut out = Vec::new();
    match literal::put_text(&mut out, &encoding.encode(text), encoding) {
        Ok(()) => {}
    }
    String::from_utf8(out).expect("a literal of text is text")
}
