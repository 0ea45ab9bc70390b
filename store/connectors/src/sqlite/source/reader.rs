//! Reads a database in one transaction.

use protocol::manifest::{Engine, SourceMeta, StreamKind, TableKeys};
use snapshot::{
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamDecl, recovery_file},
};
use tables::{database::Description, rows::TableDescription};

use super::{
    SqliteSource, keys, rows,
    schema::{Object, Script, tables},
    selection::LeftOut,
};
use crate::sqlite::{
    Encoding,
    collation::StandIns,
    connection::{FileConnection, FileVersion},
    table::Table,
};

/// Open transaction on a source. Dropping it ends the transaction.
pub(super) struct Reader {
    pub(super) source: SqliteSource,
    pub(super) connection: FileConnection,
    pub(super) stand_ins: StandIns,
    begun: Option<FileVersion>,
}

impl Reader {
    pub(super) fn begin(source: SqliteSource) -> Result<Self, SourceError> {
        Self::begin_with(source, |_| Ok(()))
    }

    /// Begins a transaction that lets the application commit as soon as possible, at the cost of memory.
    pub(super) fn begin_aside(source: SqliteSource) -> Result<Self, SourceError> {
        Self::begin_with(source, FileConnection::release_writers)
    }

    fn begin_with(
        source: SqliteSource,
        prepare: fn(&mut FileConnection) -> rusqlite::Result<()>,
    ) -> Result<Self, SourceError> {
        let mut connection = source.connect()?;
        let begun = connection.begin_reading().map_err(source.failed())?;
        prepare(&mut connection).map_err(source.failed())?;
        Ok(Self {
            begun,
            // Without its collation, SQLite does not even scan a table that has no rowid.
            stand_ins: StandIns::for_schema(&connection).map_err(source.failed())?,
            source,
            connection,
        })
    }

    /// Reads in the open transaction of a writer. It gets no stand-ins, so SQLite refuses changes that need a collation of the
    /// application.
    pub(super) fn of_writer(source: SqliteSource, connection: FileConnection) -> Self {
        Self {
            source,
            connection,
            stand_ins: StandIns::default(),
            begun: None,
        }
    }

    /// Returns the result of a read, unless a writer has bypassed the transaction. That also explains errors of the read.
    pub(super) fn checked<T>(&self, read: Result<T, SourceError>) -> Result<T, SourceError> {
        let unchanged = self.connection.check_unchanged(self.begun.as_ref());
        unchanged.map_err(self.source.failed()).and(read)
    }

    pub(super) fn describe(&self) -> Result<(Description, Encoding), SourceError> {
        let mut objects = Object::all(&self.connection).map_err(self.source.failed())?;
        let (connection, failed) = (&self.connection, self.source.failed());
        let left_out = LeftOut::choose(connection, &mut objects, &self.source.rules, failed)?;
        let encoding = Encoding::of(&self.connection).map_err(self.source.failed())?;
        let script =
            Script::new(&self.connection, encoding, &objects).map_err(self.source.failed())?;
        if let Some(long) = script.too_long {
            return Err(SourceError::Unsupported {
                what: format!("cannot export {long}: its declaration is too long"),
            });
        }
        let (mut described, mut dangling_keys) = (Vec::new(), Vec::new());
        for name in tables(&objects).filter(|name| !left_out.has_rows_of(name)) {
            let Table { name, columns } =
                Table::read(&self.connection, name).map_err(self.source.failed())?;
            let keys = keys::read(&self.connection, &name).map_err(self.source.failed())?;
            dangling_keys.extend(left_out.dangling_keys(&name, &keys));
            described.push(TableDescription {
                name,
                columns,
                keys,
            });
        }
        let source = SourceMeta {
            version: Some(rusqlite::version().to_owned()),
            selection: self.source.selection(),
            warnings: [script.warnings, left_out.warnings, dangling_keys].concat(),
            ..SourceMeta::new(Engine::SQLITE, &self.source.name)
        };
        let description = Description {
            collation: None,
            renaming_hint: None,
            identity: self.source.identity(),
            source,
            syntax: crate::sqlite::syntax::of(encoding),
            before: script.before,
            after: script.after,
            tables: described,
            has_large_objects: false,
        };
        Ok((description, encoding))
    }

    pub(super) fn write_streams(&self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let (description, encoding) = self.describe()?;
        let mut decl = StreamDecl {
            source: self.source.index,
            position: 0,
            kind: StreamKind::Before,
            name: self.source.name.clone(),
            file: recovery_file(self.source.index, &self.source.name, "sql"),
            columns: Vec::new(),
            keys: TableKeys::default(),
        };
        let mut before = output.stream(decl.clone());
        before.write(description.before.as_bytes())?;
        before.finish(b"")?;
        for described in &description.tables {
            let (table, name) = (Table::described(described), &described.name);
            decl.position += 1;
            decl.kind = StreamKind::Table;
            decl.name = name.clone();
            decl.columns = described.columns.clone();
            decl.keys = described.keys.clone();
            let stream = output.stream(decl.clone());
            rows::write(&self.connection, &table, encoding, stream)
                .map_err(|error| error.of(&self.source.path, name))?;
        }
        decl.position += 1;
        decl.kind = StreamKind::After;
        decl.name = self.source.name.clone();
        decl.columns = Vec::new();
        decl.keys = TableKeys::default();
        let mut after = output.stream(decl);
        after.write(description.after.as_bytes())?;
        after.finish(b"")?;
        Ok(description.source)
    }
}
