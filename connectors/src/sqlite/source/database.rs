//! Reads the tables of SQLite several times in one transaction.

use std::path::PathBuf;

use snapshot::source::SourceError;

use super::{SqliteSource, database, reader::Reader, rows};
use crate::{
    rows::{Database, Description, LineVisitor, Scan},
    sqlite::{Encoding, quoted},
};

pub(super) struct SqliteDatabase {
    pub(super) reader: Reader,
    encoding: Encoding,
    pub(super) description: Description,
}

impl SqliteSource {
    /// Begins a transaction, and reads the schema.
    pub(crate) fn into_database(self) -> Result<Box<dyn Database>, SourceError> {
        Ok(Box::new(SqliteDatabase::new(Reader::begin(self)?)?))
    }
}

impl SqliteDatabase {
    /// Reads the schema.
    pub(super) fn new(reader: Reader) -> Result<Self, SourceError> {
        let (description, encoding) = reader.describe()?;
        Ok(Self {
            reader,
            encoding,
            description,
        })
    }
}

impl Database for SqliteDatabase {
    fn description(&self) -> &Description {
        &self.description
    }

    fn files(&self) -> Vec<PathBuf> {
        let Ok(path) = self.reader.source.path.canonicalize() else {
            return Vec::new();
        };
        let with_ending = |ending| {
            let mut name = path.clone().into_os_string();
            name.push(ending);
            PathBuf::from(name)
        };
        ["", "-wal", "-shm", "-journal"].map(with_ending).into()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let table = self.description.tables[scan.table].in_sqlite();
        let read = rows::visit(
            &self.reader.connection,
            &table,
            self.encoding,
            scan.columns,
            visit,
        )
        .map_err(|error| error.of(&self.reader.source.path, &table.name));
        self.reader.checked(read)
    }

    fn evaluate(
        &mut self,
        table: usize,
        condition: &str,
        visit: &mut dyn FnMut(bool),
    ) -> Option<Result<(), SourceError>> {
        let name = &self.description.tables[table].name;
        // With fewer columns, SQLite could read a table without rowid in the order of another index.
        let sql = format!(
            "SELECT ({condition}\n) IS TRUE, * FROM main.{} NOT INDEXED",
            quoted(name)
        );
        let mut evaluate = || {
            let mut select = self.reader.connection.prepare(&sql)?;
            let mut rows = select.query([])?;
            while let Some(row) = rows.next()? {
                visit(row.get(0)?);
            }
            Ok(())
        };
        let what = format!("cannot evaluate the condition for table {name}");
        let evaluated = evaluate().map_err(|cause| database(what.clone(), cause));
        let stand_ins = &self.reader.stand_ins;
        if stand_ins.has_compared() {
            let what = format!(
                "{what}: it compares texts with a collation of the application ({}); \
                 add `COLLATE BINARY` or `COLLATE NOCASE` to the comparison",
                stand_ins.list()
            );
            return Some(Err(SourceError::Unsupported { what }));
        }
        Some(self.reader.checked(evaluated))
    }
}
