//! Rows as JSON objects, in which snapshots contain all plain tables. Conditions on them are in the SQL of SQLite.

mod codec;
mod decoder;

use std::{ops::Range, sync::Arc};

use protocol::manifest::{Column, StreamKind, StreamMeta};
use tables::{
    rows::{
        Features, Predicate, Query, RowSyntax, SchemaObjects, SequenceSyntax, Syntax,
        TableDescription, decode::size_without,
    },
    sql::{FirstToken, Grammar, Precedence, Token, lexer::common_token},
    values::{Type, TypeKind},
};

use crate::evaluator::embedded;

pub(crate) const SYNTAX: RowSyntax = &Objects;

#[derive(Debug)]
struct Objects;

impl Syntax for Objects {
    fn features(&self) -> &'static Features {
        &Features {
            has_sql: false,
            has_schemas: false,
            is_one_schema: false,
            has_inline_definitions: false,
            grammar: &Grammar::STANDARD,
            name_quote: "\"",
            ignores_case: true,
            is_strict: false,
            enforces_references: false,
            internal_prefix: None,
            samples_table: None,
            row_number_names: &[],
            caseless_collation: None,
            unpadded_collation: None,
            precedence: Precedence::STANDARD,
            own_statements: &[],
        }
    }

    fn for_schema(&'static self, _: &[u8]) -> RowSyntax {
        self
    }

    fn is_utf8(&self, _: &[u8]) -> bool {
        true
    }

    fn script_name(&self, _: StreamKind, _: &str) -> Option<String> {
        None
    }

    fn head_and_tail(&self, _: &TableDescription, _: &str) -> Option<(String, Vec<u8>)> {
        Some(Default::default())
    }

    fn min_plain_size(&self, table: &StreamMeta) -> u64 {
        // CSV has no bytes for NULL and for the names. An escape can become a single byte.
        let names = (table.columns.iter()).map(|column| column.name.len() + "{\"\":null}".len());
        size_without(table, names.sum()) / 6
    }

    fn load_command(&self, _: &StreamMeta, _: &[String], _: &str) -> Option<String> {
        None
    }

    fn statements(&self, sql: &str) -> Result<Vec<Range<usize>>, String> {
        sql.trim()
            .is_empty()
            .then(Vec::new)
            .ok_or_else(|| "SQL in a source that has none".to_owned())
    }

    fn first_token(&self, sql: &str, _: Option<&Token>) -> FirstToken {
        common_token(sql)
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
            ..Type::loose(TypeKind::Mixed, &column.native_type)
        }
    }

    fn compile(&self, query: &Query<'_>) -> Result<Arc<dyn Predicate>, String> {
        embedded::compile(SYNTAX, query)
    }

    fn objects(&self) -> Option<&'static dyn SchemaObjects> {
        None
    }
}
