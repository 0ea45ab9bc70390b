//! Reads the tables of SQLite several times in one transaction.

use std::path::PathBuf;

use snapshot::source::SourceError;
use tables::database::{Database, Description, Intent, LineVisitor, Scan, Term, Test, lookup};

use super::{SqliteSource, database, reader::Reader, rows};
use crate::sqlite::{
    Encoding, quoted,
    table::{Table, rowid_name},
};

pub(super) struct SqliteDatabase {
    pub(super) reader: Reader,
    pub(super) encoding: Encoding,
    pub(super) description: Description,
    pub(super) intent: Intent,
}

impl SqliteSource {
    /// Begins a transaction, and reads the schema.
    pub(crate) fn into_database(self) -> Result<Box<dyn Database>, SourceError> {
        Ok(Box::new(SqliteDatabase::new(Reader::begin_aside(self)?)?))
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
            intent: Intent::DryRun,
        })
    }

    fn read(
        &self,
        scan: Scan<'_>,
        clause: &str,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let (connection, table) = (
            &self.reader.connection,
            Table::described(&self.description.tables[scan.table]),
        );
        let read = rows::visit(
            connection,
            &table,
            self.encoding,
            scan.columns,
            clause,
            visit,
        )
        .map_err(|error| error.of(&self.reader.source.path, &table.name));
        self.reader.checked(read)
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
        self.read(scan, "", visit)
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        let pragma = |name| {
            let connection = &self.reader.connection;
            (connection.query_row(&format!("PRAGMA main.{name}"), [], |row| {
                row.get::<_, u32>(0)
            }))
            .ok()
        };
        Some(u64::from(pragma("page_count")?) * u64::from(pragma("page_size")?))
    }

    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        let table = Table::described(&self.description.tables[scan.table]);
        let condition = lookup::condition(terms, |column, test| {
            let name = quoted(&table.columns[column].name);
            match test {
                Test::IsNull => format!("{name} IS NULL"),
                // The column can have a collation that only the application knows.
                _ => format!("{name} COLLATE BINARY IN ({})", test.list('\'')),
            }
        });
        let clause = match rowid_name(&self.reader.connection, &table.name).ok()? {
            Some(rowid) => format!(
                " WHERE {rowid} IN (SELECT {rowid} FROM main.{} WHERE {condition}) ORDER BY {rowid}",
                quoted(&table.name)
            ),
            // SQLite uses no index for this form, so the rows keep their order.
            None => format!(" WHERE ({condition}) IS TRUE"),
        };
        Some(self.read(scan, &clause, visit))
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
