//! Writes the streams of a database to an export, in the order in which they are restored.

use protocol::manifest::{StreamKind, TableKeys};
use snapshot::writing::{SnapshotWriter, StreamDecl, StreamWriter, recovery_file};
use tables::{
    database::{Description, LARGE_OBJECTS},
    rows::{RowSyntax, TableDescription},
};

use crate::{PrivacyError, Problem};

/// Writer for the first source of a snapshot.
pub struct Output<'a> {
    writer: &'a SnapshotWriter<'a>,
    syntax: RowSyntax,
    name: String,
    position: u32,
}

impl<'a> Output<'a> {
    pub fn new(writer: &'a SnapshotWriter<'a>, database: &Description) -> Self {
        Self {
            writer,
            syntax: database.syntax,
            name: database.source.name.clone(),
            position: 0,
        }
    }

    /// Writes the SQL before or after the rows.
    pub fn script(&mut self, kind: StreamKind, sql: &str) -> Result<(), PrivacyError> {
        let Some(name) = self.syntax.script_name(kind, &self.name) else {
            return Ok(());
        };
        let mut stream = self.writer.stream(self.decl(kind, name));
        stream.write(sql.as_bytes())?;
        Ok(stream.finish(b"")?)
    }

    /// Writes a table with the rows that `write` provides. PostgreSQL inserts them through the table `into`.
    pub fn table(
        &mut self,
        table: &TableDescription,
        into: &str,
        write: impl FnOnce(&mut StreamWriter<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let malformed = || {
            Problem::new(
                format!("the name of table {into:?} is malformed"),
                "export the database again",
            )
        };
        let (head, tail) = self
            .syntax
            .head_and_tail(table, into)
            .ok_or_else(malformed)?;
        let decl = self.decl(StreamKind::Table, table.name.clone());
        let mut stream = self.writer.stream(StreamDecl {
            columns: table.columns.clone(),
            keys: table.keys.clone(),
            ..decl
        });
        stream.head(head.as_bytes())?;
        write(&mut stream)?;
        Ok(stream.finish(&tail)?)
    }

    pub fn large_objects(&mut self) -> StreamWriter<'a> {
        self.writer
            .stream(self.decl(StreamKind::After, LARGE_OBJECTS.to_owned()))
    }

    fn decl(&mut self, kind: StreamKind, name: String) -> StreamDecl {
        self.position += 1;
        let extension = match self.syntax.features().has_sql {
            true => "sql",
            false => "jsonl",
        };
        StreamDecl {
            source: 0,
            position: self.position,
            kind,
            name,
            file: recovery_file(0, &self.name, extension),
            columns: Vec::new(),
            keys: TableKeys::default(),
        }
    }
}
