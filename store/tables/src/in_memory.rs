//! A database without an engine behind it, on which tests try rules.

use protocol::manifest::{Engine, SourceMeta};
use snapshot::source::SourceError;

use crate::{
    database::{Database, Description, LineVisitor, Scan},
    rows::{RowCodec, RowSyntax, Value},
    schema::{MalformedSchema, Schema},
};

/// Schema and rows in the syntax of an engine. Nothing checks the rows against the schema.
#[derive(Clone, Debug)]
pub struct MemoryDatabase {
    description: Description,
    /// Lines of each table.
    rows: Vec<Vec<Vec<u8>>>,
}

impl MemoryDatabase {
    /// Returns empty tables for a script in the form that an export writes.
    pub fn new(engine: Engine, syntax: RowSyntax, sql: &str) -> Result<Self, MalformedSchema> {
        let mut description = Description {
            identity: Vec::new(),
            source: SourceMeta::new(engine, "memory"),
            syntax,
            before: sql.to_owned(),
            after: String::new(),
            tables: Vec::new(),
            has_large_objects: false,
            collation: None,
            renaming_hint: None,
        };
        description.tables = Schema::parse(&description)?.bare_tables();
        description.complete_from_sql();
        let rows = vec![Vec::new(); description.tables.len()];
        Ok(Self { description, rows })
    }

    /// Adds a row to the table at a position of [`Description::tables`].
    pub fn insert(&mut self, table: usize, values: &[Option<Value<'_>>]) {
        let codec = RowCodec::new(self.description.syntax, &self.description.tables[table]);
        let mut line = Vec::new();
        codec.begin_row(&mut line);
        for (column, value) in values.iter().enumerate() {
            codec.write_value(column, value.as_ref(), &mut line);
        }
        codec.end_row(&mut line);
        self.rows[table].push(line);
    }
}

impl Database for MemoryDatabase {
    fn description(&self) -> &Description {
        &self.description
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let mut lines = self.rows[scan.table]
            .iter()
            .zip(0..scan.limit.unwrap_or(u64::MAX));
        let _ = lines.try_for_each(|(line, _)| visit(line));
        Ok(())
    }
}
