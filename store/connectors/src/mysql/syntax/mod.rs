//! Rows as statements, and the SQL of MySQL and MariaDB.

mod cells;
mod codec;
mod condition;
mod decoder;
mod sequences;
pub(super) mod types;
mod values;

use std::{ops::Range, sync::Arc};

use protocol::manifest::{Column, StreamKind, StreamMeta};
use tables::{
    rows::{
        Features, Predicate, Query, RowSyntax, SchemaObjects, SequenceSyntax, Syntax,
        TableDescription, decode::size_without,
    },
    sql::{FirstToken, Precedence, Token},
    values::Type,
};

use super::{definition::GRAMMAR, literal, script, table};
use crate::evaluator::compiler;

pub(crate) const SYNTAX: RowSyntax = &Inserts;

#[derive(Debug)]
struct Inserts;

impl Syntax for Inserts {
    fn features(&self) -> &'static Features {
        &Features {
            has_sql: true,
            has_schemas: false,
            is_one_schema: true,
            has_inline_definitions: true,
            grammar: &GRAMMAR,
            name_quote: "`",
            ignores_case: false,
            is_strict: true,
            enforces_references: false,
            internal_prefix: None,
            samples_table: None,
            row_number_names: &[],
            caseless_collation: None,
            unpadded_collation: None,
            precedence: Precedence {
                is: 5,
                shift: 8,
                concatenation: 11,
                ..Precedence::STANDARD
            },
            own_statements: &[
                "SET",
                "ALTER DATABASE",
                "ALTER TABLE",
                sequences::SET_SEQUENCE,
            ],
        }
    }

    fn for_schema(&'static self, _: &[u8]) -> RowSyntax {
        self
    }

    fn is_utf8(&self, _: &[u8]) -> bool {
        true
    }

    fn script_name(&self, kind: StreamKind, _: &str) -> Option<String> {
        let is_before = kind == StreamKind::Before;
        Some(if is_before { "before" } else { "after" }.to_owned())
    }

    fn head_and_tail(&self, _: &TableDescription, _: &str) -> Option<(String, Vec<u8>)> {
        Some((table::HEAD.into(), table::TAIL.into()))
    }

    fn min_plain_size(&self, meta: &StreamMeta) -> u64 {
        // CSV has no bytes for NULL. An escape can become a single byte.
        let frame = table::prefix(&meta.name, &meta.columns).len() + literal::SUFFIX.len();
        size_without(meta, frame + meta.columns.len() * "NULL".len())
            .saturating_sub(meta.tail.into())
            / 2
    }

    /// `LOAD DATA` cannot tell NULL from empty text in these files, and would take the text `NULL` for NULL.
    fn load_command(&self, _: &StreamMeta, _: &[String], _: &str) -> Option<String> {
        None
    }

    fn statements(&self, sql: &str) -> Result<Vec<Range<usize>>, String> {
        script::statements(sql)
    }

    fn first_token(&self, sql: &str, previous: Option<&Token>) -> FirstToken {
        script::first_token(sql, previous)
    }

    fn table_name(&self, database: String, table: String) -> String {
        format!("{database}.{table}")
    }

    fn column_type(&self, column: &Column) -> Type {
        types::of(column)
    }

    fn sequences(&self) -> Option<&'static dyn SequenceSyntax> {
        Some(&sequences::Sequences)
    }

    fn compile(&self, query: &Query<'_>) -> Result<Arc<dyn Predicate>, String> {
        compiler::compile(SYNTAX, &condition::Conditions, query)
    }

    fn objects(&self) -> Option<&'static dyn SchemaObjects> {
        None
    }
}
