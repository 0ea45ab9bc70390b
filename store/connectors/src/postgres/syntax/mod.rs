//! Rows in the text format of COPY, and the SQL of `pg_dump`.

mod cells;
mod codec;
mod condition;
mod decoder;
mod objects;
mod values;

use std::{ops::Range, sync::Arc};

use protocol::manifest::{Column, StreamKind, StreamMeta};
use tables::{
    rows::{
        Features, Predicate, Query, RowSyntax, SchemaObjects, SequenceSyntax, Syntax,
        TableDescription,
    },
    sql::{FirstToken, Grammar, Precedence, Token, TokenKind, lexer::common_token},
    values::Type,
};

use super::{
    name::{COPY_TAIL, CopyHead, TableName, literal, quote},
    restore, script, types,
};
use crate::evaluator::compiler;

pub(crate) const SYNTAX: RowSyntax = &CopySyntax;

#[derive(Debug)]
struct CopySyntax;

impl Syntax for CopySyntax {
    fn features(&self) -> &'static Features {
        &Features {
            has_sql: true,
            has_schemas: true,
            is_one_schema: false,
            has_inline_definitions: false,
            grammar: &Grammar::STANDARD,
            name_quote: "\"",
            ignores_case: false,
            is_strict: true,
            enforces_references: true,
            internal_prefix: None,
            samples_table: None,
            row_number_names: &[],
            caseless_collation: None,
            unpadded_collation: None,
            precedence: Precedence::STANDARD,
            own_statements: &[
                "SET",
                objects::SET_SEQUENCE,
                "SELECT pg_catalog . set_config",
            ],
        }
    }

    fn for_schema(&'static self, _: &[u8]) -> RowSyntax {
        self
    }

    fn is_utf8(&self, script: &[u8]) -> bool {
        restore::is_utf8(script)
    }

    fn script_name(&self, kind: StreamKind, _: &str) -> Option<String> {
        Some(match kind {
            StreamKind::Before => "before".to_owned(),
            _ => "after".to_owned(),
        })
    }

    fn head_and_tail(&self, table: &TableDescription, into: &str) -> Option<(String, Vec<u8>)> {
        let columns = table.row_columns().map(|column| column.name.clone());
        let head = CopyHead {
            table: TableName::parse(into)?,
            columns: columns.collect(),
        };
        Some((head.encode(), COPY_TAIL.to_vec()))
    }

    fn min_plain_size(&self, table: &StreamMeta) -> u64 {
        // CSV has no bytes for NULL. An escape can become a single byte.
        tables::rows::decode::size_without(table, table.columns.len() * "\\N".len()) / 2
    }

    /// Returns a command of `psql`, in which no name can have a newline.
    fn load_command(&self, table: &StreamMeta, computed: &[String], file: &str) -> Option<String> {
        let columns = table.row_columns().map(|column| column.name.clone());
        let head = CopyHead {
            table: TableName::parse(&table.name)?,
            columns: columns.collect(),
        };
        let (relation, file) = (head.relation(), literal(file));
        let copy = |into: &str| format!("\\copy {into} FROM {file} WITH (FORMAT csv, HEADER)\n");
        if computed.is_empty() {
            return (!relation.contains(['\n', '\r'])).then(|| copy(&relation) + "\n");
        }

        // COPY cannot skip the columns of a file.
        let list =
            |names: &[String]| Vec::from_iter(names.iter().map(|name| quote(name))).join(", ");
        let (stored, computed) = (list(&head.columns), list(computed));
        Some(format!(
            "CREATE TEMP TABLE plain_rows AS SELECT {stored}, {computed} FROM {} WITH NO DATA;\n{}\
             INSERT INTO {relation} OVERRIDING SYSTEM VALUE SELECT {stored} FROM pg_temp.plain_rows;\n\
             DROP TABLE pg_temp.plain_rows;\n\n",
            head.table.quoted(),
            copy("pg_temp.plain_rows"),
        ))
    }

    fn statements(&self, sql: &str) -> Result<Vec<Range<usize>>, String> {
        script::statements(sql.as_bytes())
    }

    fn first_token(&self, sql: &str, _: Option<&Token>) -> FirstToken {
        postgres_token(sql).unwrap_or_else(|| common_token(sql))
    }

    fn table_name(&self, schema: String, table: String) -> String {
        TableName { schema, table }.to_string()
    }

    fn sequences(&self) -> Option<&'static dyn SequenceSyntax> {
        Some(&objects::Objects)
    }

    fn column_type(&self, column: &Column) -> Type {
        types::of(column)
    }

    fn compile(&self, query: &Query<'_>) -> Result<Arc<dyn Predicate>, String> {
        compiler::compile(SYNTAX, &condition::Conditions, query)
    }

    fn objects(&self) -> Option<&'static dyn SchemaObjects> {
        Some(&objects::Objects)
    }
}

/// Returns the first token if SQLite would read it differently. `pg_dump` doubles quotes even in strings with escapes.
fn postgres_token(sql: &str) -> Option<FirstToken> {
    if sql.starts_with(['[', '`']) {
        return Some((Some(TokenKind::Symbol), sql[..1].to_owned(), 1));
    }
    let name_len = sql
        .strip_prefix('$')?
        .find(|c: char| !c.is_ascii_alphabetic() && c != '_')?;
    let tag = sql.get(..name_len + 2).filter(|tag| tag.ends_with('$'))?;
    let (body, _) = sql[tag.len()..].split_once(tag)?;
    Some((
        Some(TokenKind::Literal),
        body.to_owned(),
        body.len() + 2 * tag.len(),
    ))
}
