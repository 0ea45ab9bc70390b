//! Reads the tables of SQLite several times in one transaction.

use snapshot::source::SourceError;

use super::{SqliteSource, database, rows};
use crate::{
    database::{Database, Description, LineVisitor, Scan},
    sqlite::{Encoding, quoted},
};

pub(super) struct SqliteDatabase {
    pub(super) source: SqliteSource,
    encoding: Encoding,
    pub(super) description: Description,
}

impl SqliteSource {
    /// Begins a transaction, and reads the schema.
    pub(crate) fn into_database(self) -> Result<Box<dyn Database>, SourceError> {
        self.begin()?;
        Ok(Box::new(SqliteDatabase::new(self)?))
    }
}

impl SqliteDatabase {
    /// Reads the schema. Needs a transaction.
    pub(super) fn new(source: SqliteSource) -> Result<Self, SourceError> {
        let (description, encoding) = source.describe()?;
        Ok(Self {
            source,
            encoding,
            description,
        })
    }
}

impl Database for SqliteDatabase {
    fn description(&self) -> &Description {
        &self.description
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let table = self.description.tables[scan.table].in_sqlite();
        rows::visit(
            &self.source.connection,
            &table,
            self.encoding,
            scan.columns,
            visit,
        )
        .map_err(|error| error.of(&self.source.path, &table.name))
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
            let mut select = self.source.connection.prepare(&sql)?;
            let mut rows = select.query([])?;
            while let Some(row) = rows.next()? {
                visit(row.get(0)?);
            }
            Ok(())
        };
        Some(evaluate().map_err(|cause| {
            database(
                format!("cannot evaluate the condition for table {name}"),
                cause,
            )
        }))
    }
}
