//! A database without an engine behind it, on which tests try rules.

use protocol::manifest::{Column, Engine, SourceMeta, TableKeys};
use snapshot::source::SourceError;

use super::{Database, Description, LineVisitor, Scan};
use crate::{
    rows::{RowCodec, RowSyntax, TableDescription, Value},
    sql::{ClauseKind, Definition, Element, TokenKind, span},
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
    pub fn new(engine: Engine, syntax: RowSyntax, sql: &str) -> Result<Self, SourceError> {
        let statements = syntax
            .statements(sql)
            .map_err(|what| SourceError::Unsupported { what })?;
        let tables = Vec::from_iter(
            statements
                .into_iter()
                .filter_map(|span| describe(syntax, &sql[span])),
        );
        let rows = vec![Vec::new(); tables.len()];
        let mut description = Description {
            identity: Vec::new(),
            source: SourceMeta {
                engine,
                name: "memory".to_owned(),
                version: None,
                selection: Default::default(),
                warnings: Vec::new(),
                grants: Vec::new(),
                dialect: None,
            },
            syntax,
            before: sql.to_owned(),
            after: String::new(),
            tables,
            has_large_objects: false,
            renaming_hint: None,
        };
        description.complete_from_sql();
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

/// Returns the names and types of the columns, if a statement creates a table with rows of its own.
fn describe(syntax: RowSyntax, sql: &str) -> Option<TableDescription> {
    let mut tokens = syntax.tokens(sql, 0..sql.len());
    tokens.retain(|token| token.kind != TokenKind::Comment);
    let Definition::Table(table) = syntax.parse(&tokens) else {
        return None;
    };
    if !syntax.features().has_inline_definitions
        && table.options.iter().any(|token| token.is("PARTITION"))
    {
        return None;
    }
    let column = |element: Element<'_>| {
        Some(Column {
            name: element.column()?.to_owned(),
            native_type: sql[span(element.declared_type())].to_owned(),
            generated: element.clauses().find_map(|clause| match clause.kind {
                ClauseKind::Generated(value) => Some(sql[span(value)].to_owned()),
                _ => None,
            }),
            ..Column::default()
        })
    };
    let mut columns = Vec::from_iter(table.elements()?.into_iter().filter_map(column));
    columns.sort_by_key(|column| column.generated.is_some());
    Some(TableDescription {
        name: syntax.full_name(table.name),
        columns,
        keys: TableKeys::default(),
    })
}
