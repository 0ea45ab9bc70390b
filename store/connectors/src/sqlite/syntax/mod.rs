//! Rows as statements, and the SQL of SQLite.

mod cells;
mod codec;
mod decoder;
mod fields;
mod values;

use std::{ops::Range, sync::Arc};

use protocol::manifest::{Column, StreamKind, StreamMeta};
use tables::{
    rows::{
        Features, Predicate, Query, RowSyntax, SchemaObjects, SequenceSyntax, Syntax,
        TableDescription,
    },
    sql::{FirstToken, Grammar, Precedence, Token, lexer::common_token},
    values::Type,
};

use super::{Encoding, collation, restore, script, table::Table, types};
use crate::evaluator::embedded;

/// Returns the syntax of a database with this encoding.
pub(crate) fn of(encoding: Encoding) -> RowSyntax {
    match encoding {
        Encoding::Utf8 => &Statements(Encoding::Utf8),
        Encoding::Utf16le => &Statements(Encoding::Utf16le),
        Encoding::Utf16be => &Statements(Encoding::Utf16be),
    }
}

#[derive(Debug)]
struct Statements(Encoding);

impl Syntax for Statements {
    fn features(&self) -> &'static Features {
        &Features {
            has_sql: true,
            has_schemas: false,
            is_one_schema: false,
            has_inline_definitions: false,
            grammar: &Grammar::STANDARD,
            name_quote: "\"",
            ignores_case: true,
            is_strict: false,
            enforces_references: false,
            internal_prefix: Some("sqlite_"),
            samples_table: Some("sqlite_stat4"),
            row_number_names: &["rowid", "_rowid_", "oid"],
            caseless_collation: Some("nocase"),
            unpadded_collation: Some("rtrim"),
            precedence: Precedence {
                equality: 4,
                predicate: 4,
                concatenation: 11,
                ..Precedence::STANDARD
            },
            own_statements: &["PRAGMA"],
        }
    }

    fn for_schema(&'static self, start: &[u8]) -> RowSyntax {
        let is_found = |found: &Encoding| {
            let line = format!("PRAGMA encoding='{}';\n", found.name());
            start.starts_with(line.as_bytes())
        };
        let known = [Encoding::Utf8, Encoding::Utf16le, Encoding::Utf16be];
        of(known.into_iter().find(is_found).unwrap_or(self.0))
    }

    fn is_utf8(&self, _: &[u8]) -> bool {
        true
    }

    fn script_name(&self, _: StreamKind, source: &str) -> Option<String> {
        Some(source.to_owned())
    }

    fn head_and_tail(&self, table: &TableDescription, _: &str) -> Option<(String, Vec<u8>)> {
        let table = Table::described(table);
        Some((table.head(), table.tail().into_bytes()))
    }

    fn min_plain_size(&self, table: &StreamMeta) -> u64 {
        restore::size::min_size(table)
    }

    fn load_command(&self, _: &StreamMeta, _: &[String], _: &str) -> Option<String> {
        None
    }

    fn statements(&self, sql: &str) -> Result<Vec<Range<usize>>, String> {
        let (mut found, mut start, mut rest) = (Vec::new(), 0, sql.as_bytes());
        while script::read_statement(&mut rest)
            .map_err(|error| error.to_string())?
            .is_some()
        {
            let end = sql.len() - rest.len();
            found.push(start..end);
            start = end;
        }
        Ok(found)
    }

    fn first_token(&self, sql: &str, previous: Option<&Token>) -> FirstToken {
        let collation = previous.filter(|token| token.is("COLLATE"));
        collation
            .and_then(|_| marked_collation(sql))
            .unwrap_or_else(|| common_token(sql))
    }

    fn table_name(&self, _: String, table: String) -> String {
        table
    }

    fn sequences(&self) -> Option<&'static dyn SequenceSyntax> {
        None
    }

    fn column_type(&self, column: &Column) -> Type {
        Type {
            is_required: column.required,
            ..Type::loose(types::affinity(&column.native_type), &column.native_type)
        }
    }

    fn compile(&self, query: &Query<'_>) -> Result<Arc<dyn Predicate>, String> {
        embedded::compile(of(self.0), query)
    }

    /// SQLite counts again while it inserts the rows.
    fn objects(&self) -> Option<&'static dyn SchemaObjects> {
        None
    }
}

impl Table {
    pub(super) fn described(table: &TableDescription) -> Self {
        Self {
            name: table.name.clone(),
            columns: table.row_columns().cloned().collect(),
        }
    }
}

/// Returns the name of a collation if a script for SQLite has a mark in its place. Edits must not take the mark for a comment.
fn marked_collation(sql: &str) -> Option<FirstToken> {
    let (name, len) = collation::parse_mark(sql)?;
    let (kind, text, _) = common_token(name);
    Some((kind, text, len))
}
