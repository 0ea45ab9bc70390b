//! Imports the schema before and after the rows. Only runs statements that define a schema.

use protocol::manifest::{StreamKind, StreamMeta};
use rusqlite::{
    Connection, ErrorCode, OptionalExtension,
    hooks::{AuthAction, AuthContext, Authorization},
};
use snapshot::target::{Content, StreamReport, TargetError};

use super::{
    DatabaseImport,
    edits::{TextFix, VirtualTable},
    size::{SCHEMA_GROWTH, limit_programs},
};
use crate::sqlite::{
    Encoding,
    collation::{ASK_FOR_REINDEX, RESTORE_NAMES, StandIns, unmark},
    message, quoted,
    script::{StatementError, is_equivalent, parse_create, read_statement},
    table::Table,
};

/// Numeric settings that a new database inherits.
const NUMERIC_SETTINGS: [&str; 4] = ["page_size", "auto_vacuum", "application_id", "user_version"];
/// Forbidden functions, which reach outside of the database.
const FORBIDDEN_FUNCTIONS: [&str; 5] = [
    "load_extension",
    "readfile",
    "writefile",
    "edit",
    "fts3_tokenizer",
];

impl DatabaseImport {
    /// Runs the statements before or after the rows.
    pub(super) fn schema(
        &mut self,
        meta: &StreamMeta,
        mut content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let mut report = StreamReport::default();
        loop {
            let statement = read_statement(&mut content).map_err(|error| match error {
                StatementError::Io(cause) => TargetError::unreadable(&meta.name)(cause),
                StatementError::Malformed(what) => TargetError::hostile(&meta.name, what),
            })?;
            let Some(statement) = statement else { break };
            let failed = self.failed();
            self.size
                .allow(&self.connection, statement.len(), SCHEMA_GROWTH)
                .map_err(failed)?;
            self.complete_schema_for(&statement)?;
            report.skipped.extend(self.statement(meta, &statement)?);
        }
        self.parked
            .put_back(&self.connection)
            .map_err(self.failed())?;
        if meta.kind == StreamKind::After && self.has_lost_rows {
            report.skipped.extend(self.dangling_references()?);
        }
        for table in std::mem::take(&mut self.filled_tables) {
            report.notes.extend(self.ask_for_reindex(&table)?);
        }
        Ok(report)
    }

    /// Puts the parked rows of the schema table back, unless a statement can do without them.
    fn complete_schema_for(&mut self, statement: &str) -> Result<(), TargetError> {
        let done = if statement.starts_with("PRAGMA ") || statement == "BEGIN;" {
            self.parked.put_back(&self.connection)
        } else if parse_create(statement).is_none() {
            // Putting rows back loads the schema, which must not happen after a virtual table was declared.
            self.parked.stop(&self.connection)
        } else {
            Ok(())
        };
        done.map_err(self.failed())
    }

    /// Runs a statement if an export can have written it. Returns a description if it was left out.
    fn statement(
        &mut self,
        meta: &StreamMeta,
        statement: &str,
    ) -> Result<Option<String>, TargetError> {
        if let Some(setting) = statement.strip_prefix("PRAGMA ") {
            self.setting(meta, setting)?;
        } else if statement == "BEGIN;" {
            self.begin_transaction()?;
        } else if parse_create(statement).is_some() {
            return self.create(meta, &unmark(statement));
        } else if [RESTORE_NAMES, ASK_FOR_REINDEX].contains(&statement) {
            // Only `sqlite3` needs these.
        } else if let Some(literals) = statement.strip_prefix(&Table::schema().prefix()) {
            let object = VirtualTable::parse(literals, self.encoding)
                .ok_or_else(|| TargetError::hostile(&meta.name, quote_start(statement)))?;
            self.declare(&object)?;
        } else if let Some(rest) = statement.strip_prefix(TextFix::PREFIX) {
            let fix = TextFix::parse(rest, self.encoding)
                .ok_or_else(|| TargetError::hostile(&meta.name, quote_start(statement)))?;
            self.fix_text(meta, &fix)?;
        } else if statement != "COMMIT;" {
            return Err(TargetError::hostile(&meta.name, quote_start(statement)));
        }
        Ok(None)
    }

    fn setting(&mut self, meta: &StreamMeta, setting: &str) -> Result<(), TargetError> {
        let refused =
            || TargetError::hostile(&meta.name, quote_start(&format!("PRAGMA {setting}")));
        let setting = setting.strip_suffix(';').ok_or_else(refused)?;
        let (name, value) = setting.split_once('=').ok_or_else(refused)?;
        let before = meta.kind == StreamKind::Before;
        match (name, value) {
            ("foreign_keys", "OFF") | ("ignore_check_constraints", "ON") => Ok(()),
            ("writable_schema", "ON" | "OFF") => self.set(&format!("writable_schema={value}")),
            ("journal_mode", "WAL") if !before => {
                self.writes_wal = !self.is_merge();
                Ok(())
            }
            ("encoding", _) if before => {
                let name = value.strip_prefix('\'').and_then(|v| v.strip_suffix('\''));
                let encoding = name.and_then(Encoding::from_name).ok_or_else(refused)?;
                self.set_encoding(encoding)
            }
            _ if before && NUMERIC_SETTINGS.contains(&name) => {
                let number: i64 = value.parse().map_err(|_| refused())?;
                if self.is_merge() {
                    return Ok(());
                }
                self.set(&format!("{name}={number}"))
            }
            _ => Err(refused()),
        }
    }

    pub(super) fn set(&self, setting: &str) -> Result<(), TargetError> {
        let set = self.connection.execute_batch(&format!("PRAGMA {setting}"));
        set.map_err(self.failed())
    }

    fn set_encoding(&mut self, encoding: Encoding) -> Result<(), TargetError> {
        self.encoding = encoding;
        if !self.is_merge() {
            return self.set(&format!("encoding='{}'", encoding.name()));
        }
        let own = Encoding::of(&self.connection).map_err(self.failed())?;
        if own == encoding {
            return Ok(());
        }
        Err(TargetError::OtherSchema(format!(
            "{} stores text as {}, the snapshot as {}",
            self.location.path().display(),
            own.name(),
            encoding.name()
        )))
    }

    fn create(
        &mut self,
        meta: &StreamMeta,
        statement: &str,
    ) -> Result<Option<String>, TargetError> {
        let refused = || TargetError::hostile(&meta.name, quote_start(statement));
        let (what, name) = parse_create(statement).ok_or_else(refused)?;
        match (meta.kind, what) {
            (StreamKind::Before, "TABLE") => {}
            (StreamKind::After, "INDEX" | "VIEW" | "TRIGGER") => {}
            _ => return Err(refused()),
        }
        let partial = self.options.partial;
        if partial && what == "TABLE" && !name.starts_with("sqlite_") {
            self.postponed_tables
                .insert(name.to_ascii_lowercase(), statement.to_owned());
            return Ok(None);
        }
        if partial && matches!(what, "VIEW" | "TRIGGER") {
            self.has_missing_objects = true;
            return Ok(None);
        }
        self.create_object(&meta.name, what, &name, statement)
    }

    /// Creates the table of a stream if this was postponed.
    pub(super) fn create_postponed(&mut self, name: &str) -> Result<Option<String>, TargetError> {
        match self.postponed_tables.remove(&name.to_ascii_lowercase()) {
            Some(statement) => self.create_object(name, "TABLE", name, &statement),
            None => Ok(None),
        }
    }

    /// Creates a schema object. Returns a description if it was left out.
    fn create_object(
        &mut self,
        stream: &str,
        what: &str,
        name: &str,
        statement: &str,
    ) -> Result<Option<String>, TargetError> {
        self.begin_transaction()?;
        if self.is_merge() && self.already_exists(what, name, statement)? {
            return Ok(None);
        }
        let added = self.stand_ins.add(&self.connection, statement);
        added.map_err(self.failed())?;
        if !self.stand_ins.is_empty() {
            self.parked.stop(&self.connection).map_err(self.failed())?;
        }
        let prepared = self.parked.prepare(&self.connection, what, statement);
        prepared.map_err(self.failed())?;
        let ordinary = self.without_unique(statement)?;
        let Err(cause) = run(&self.connection, ordinary.as_deref().unwrap_or(statement)) else {
            if ordinary.is_some() {
                self.declare_unique(name)?;
            }
            return Ok(None);
        };
        if is_refusal(&cause) {
            return Err(TargetError::hostile(stream, quote_start(statement)));
        }
        let lacks_table = what != "TABLE" && cause.to_string().starts_with("no such table");
        if lacks_table && self.options.partial {
            self.has_missing_objects = true;
            return Ok(None);
        }
        let of_absent = lacks_table && !self.missing_tables.is_empty();
        if !of_absent && !cause.to_string().contains("no such function") {
            return Err(self.failed()(cause));
        }
        self.parked.stop(&self.connection).map_err(self.failed())?;
        self.has_missing_objects = true;
        if what == "TABLE" {
            self.missing_tables.insert(name.to_ascii_lowercase());
        }
        let what = what.to_lowercase();
        Ok(Some(format!("{what} {name}: {}", message(&cause))))
    }

    /// Returns true if the existing database already has the same object. Fails if the object differs, or if
    /// the table has rows.
    fn already_exists(&mut self, what: &str, name: &str, sql: &str) -> Result<bool, TargetError> {
        let Some(own) = self.stored_sql(what, name)? else {
            return Ok(false);
        };
        let differs = |why: &str| {
            let what = what.to_lowercase();
            let path = self.location.path().display();
            TargetError::OtherSchema(format!("{what} {name} of {path} {why}"))
        };
        if what != "TABLE" {
            let sql = sql.strip_suffix(';').unwrap_or(sql);
            return match is_equivalent(&own, sql) {
                true => Ok(true),
                false => Err(differs("exists and differs")),
            };
        }
        if name.starts_with("sqlite_") {
            return Ok(true);
        }
        let scratch = match self.scratch.take() {
            Some(scratch) => Ok(scratch),
            None => Connection::open_in_memory(),
        };
        let scratch = scratch.map_err(self.failed())?;
        if !self.options.is_trusted {
            limit_programs(&scratch).map_err(self.failed())?;
        }
        let same = StandIns::default().add(&scratch, sql).and_then(|()| {
            run(&scratch, sql)?;
            Ok(columns(&scratch, name)? == columns(&self.connection, name)?
                && Table::read(&scratch, name)?
                    .has_columns(&Table::read(&self.connection, name)?.columns))
        });
        let same = same.map_err(self.failed())?;
        let has_rows = self
            .connection
            .prepare(&format!("SELECT 1 FROM main.{}", quoted(name)))
            .and_then(|mut rows| rows.exists([]))
            .map_err(self.failed())?;
        if !same {
            return Err(differs("exists with other columns"));
        }
        let exact = |connection| strict_any_column(connection, name).map_err(self.failed());
        if let (Some(column), None) = (exact(&scratch)?, exact(&self.connection)?) {
            return Err(differs(&format!(
                "is not STRICT, so its column {column} would turn texts into numbers"
            )));
        }
        if has_rows {
            return Err(TargetError::TableNotEmpty(format!(
                "table {name} of {}",
                self.location.path().display()
            )));
        }
        self.scratch = Some(scratch);
        self.existing_tables.insert(name.to_ascii_lowercase());
        Ok(true)
    }

    pub(super) fn stored_sql(&self, what: &str, name: &str) -> Result<Option<String>, TargetError> {
        let query = "SELECT sql FROM main.sqlite_master \
                     WHERE type = ?1 AND name = ?2 COLLATE NOCASE";
        self.connection
            .query_row(query, [&what.to_lowercase(), name], |row| row.get(0))
            .optional()
            .map_err(self.failed())
    }

    /// Declares a virtual table in the schema without opening it, because its shadow tables already exist.
    fn declare(&mut self, object: &VirtualTable) -> Result<(), TargetError> {
        if self.options.partial {
            return Ok(());
        }
        self.begin_transaction()?;
        if let Some(own) = self.stored_sql("table", &object.name)? {
            if is_equivalent(&own, &object.sql) {
                return Ok(());
            }
            return Err(TargetError::OtherSchema(format!(
                "table {} of {} exists and differs",
                object.name,
                self.location.path().display()
            )));
        }
        let insert = "INSERT INTO main.sqlite_master(type, name, tbl_name, rootpage, sql) \
                      VALUES('table', ?1, ?1, 0, ?2)";
        let done = self.connection.execute(insert, [&object.name, &object.sql]);
        done.map(|_| ()).map_err(self.failed())
    }

    /// Restores the original text of a schema statement. The meaning must not change.
    fn fix_text(&mut self, meta: &StreamMeta, fix: &TextFix) -> Result<(), TargetError> {
        if self.is_merge() {
            return Ok(());
        }
        let own = self.stored_sql(&fix.kind, &fix.name)?;
        if own.is_none() && (self.has_missing_objects || !self.postponed_tables.is_empty()) {
            return Ok(());
        }
        if !is_equivalent(&own.unwrap_or_default(), &fix.sql) {
            let what = format!("it changes the meaning of {} {}", fix.kind, fix.name);
            return Err(TargetError::hostile(&meta.name, what));
        }
        let update = "UPDATE main.sqlite_master SET sql = ?1 WHERE type = ?2 AND name = ?3";
        let done = self
            .connection
            .execute(update, [&fix.sql, &fix.kind, &fix.name]);
        done.map(|_| ()).map_err(self.failed())
    }

    fn dangling_references(&self) -> Result<Option<String>, TargetError> {
        let mut check = self
            .connection
            .prepare("PRAGMA foreign_key_check")
            .map_err(self.failed())?;
        let mut rows = check.query([]).map_err(self.failed())?;
        let mut count = 0u64;
        while rows.next().map_err(self.failed())?.is_some() {
            count += 1;
        }
        Ok((count > 0).then(|| format!("{count} references to missing rows")))
    }
}

/// Runs a statement that can only define a schema.
fn run(connection: &Connection, statement: &str) -> rusqlite::Result<()> {
    connection.authorizer(Some(authorize));
    let done = connection
        .prepare(statement)
        .and_then(|mut statement| statement.raw_execute());
    connection.authorizer(None::<fn(AuthContext<'_>) -> Authorization>);
    done.map(|_| ())
}

fn authorize(context: AuthContext<'_>) -> Authorization {
    let allowed = match context.action {
        AuthAction::CreateTable { .. }
        | AuthAction::CreateIndex { .. }
        | AuthAction::CreateView { .. }
        | AuthAction::CreateTrigger { .. }
        | AuthAction::Reindex { .. } => context.database_name == Some("main"),
        AuthAction::Insert { table_name } | AuthAction::Update { table_name, .. } => {
            table_name == "sqlite_master"
        }
        AuthAction::Read { .. } => true,
        AuthAction::Function { function_name } => !FORBIDDEN_FUNCTIONS.contains(&function_name),
        _ => false,
    };
    if allowed {
        Authorization::Allow
    } else {
        Authorization::Deny
    }
}

fn is_refusal(cause: &rusqlite::Error) -> bool {
    cause.sqlite_error_code() == Some(ErrorCode::AuthorizationForStatementDenied)
}

type ColumnInfo = (String, String, bool, Option<String>, i64, i64);

/// Lists the columns of a table. Their names and types are in lower case, because SQLite ignores their case.
fn columns(connection: &Connection, name: &str) -> rusqlite::Result<Vec<ColumnInfo>> {
    let pragma = format!("PRAGMA main.table_xinfo({})", quoted(name));
    let mut info = connection.prepare(&pragma)?;
    info.query_map([], |row| {
        Ok((
            row.get::<_, String>("name")?.to_ascii_lowercase(),
            row.get::<_, String>("type")?.to_ascii_lowercase(),
            row.get("notnull")?,
            row.get("dflt_value")?,
            row.get("pk")?,
            row.get("hidden")?,
        ))
    })?
    .collect()
}

/// Returns a column of the type `ANY` in a strict table. Only there does this type keep each value as it is.
fn strict_any_column(connection: &Connection, table: &str) -> rusqlite::Result<Option<String>> {
    let mut columns = columns(connection, table)?.into_iter();
    let Some((name, ..)) = columns.find(|(_, kind, ..)| kind == "any") else {
        return Ok(None);
    };
    let pragma = format!("PRAGMA main.table_list({})", quoted(table));
    let is_strict: bool = connection.query_row(&pragma, [], |row| row.get("strict"))?;
    Ok(is_strict.then_some(name))
}

fn quote_start(statement: &str) -> String {
    let line = statement.lines().next().unwrap_or_default();
    let start: String = line.chars().take(80).collect();
    format!("unexpected statement {start:?}")
}
