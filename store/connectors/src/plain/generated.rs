//! Finds the generated columns, which no snapshot has.

use protocol::manifest::{SourceMeta, StreamMeta};
use tables::{
    database::Description,
    rows::{RowSyntax, TableDescription},
    schema::{Formulas, GeneratedColumn, Schema},
};

use crate::registry;

/// Maximum size in bytes of the SQL that is searched.
pub const SCHEMA_SIZE_MAX: usize = 128 << 20;

/// Generated columns of a source. The default knows only those in the manifest.
#[derive(Debug, Default)]
pub struct GeneratedColumns(Option<Schema>);

impl GeneratedColumns {
    /// Reads the SQL before the rows. Returns `None` if it is malformed or too large.
    #[must_use]
    pub fn read(source: &SourceMeta, before: &[u8]) -> Option<Self> {
        if before.len() > SCHEMA_SIZE_MAX {
            return None;
        }
        let sql = String::from_utf8_lossy(before);
        if !may_have_formula(&sql) {
            return Some(Self::default());
        }
        let syntax = registry::of(&source.engine).ok()?.syntax()?;
        let description = Description {
            identity: Vec::new(),
            source: source.clone(),
            syntax,
            before: relevant_statements(syntax, &sql)?,
            after: String::new(),
            tables: Vec::new(),
            has_large_objects: false,
            collation: None,
            renaming_hint: None,
        };
        Some(Self(Some(Schema::read(&description).ok()?)))
    }

    #[must_use]
    pub fn of(&self, table: &StreamMeta) -> Vec<GeneratedColumn> {
        match &self.0 {
            Some(schema) => schema.generated_columns(&table.name, &table.columns),
            None => GeneratedColumn::listed(&table.columns),
        }
    }

    /// Returns `None` for a table without generated columns.
    pub(super) fn formulas(&self, table: &StreamMeta) -> Option<Formulas> {
        let schema = self.0.as_ref().filter(|_| !self.of(table).is_empty())?;
        Some(schema.formulas(&TableDescription::of(table)))
    }
}

/// Returns the statements that can give a table a generated column. Parsing all of them would slow down the dump of one table.
fn relevant_statements(syntax: RowSyntax, sql: &str) -> Option<String> {
    let statements = syntax
        .statements(sql)
        .ok()?
        .into_iter()
        .map(|span| sql[span].trim_end());
    let relevant = statements.filter(|text| {
        let words = ["INHERITS", "ATTACH PARTITION", "CREATE DOMAIN"];
        may_have_formula(text) || words.iter().any(|word| text.contains(word))
    });
    Some(relevant.flat_map(|text| [text, "\n"]).collect())
}

/// Returns true if `AS` comes before a parenthesis or a comment.
fn may_have_formula(sql: &str) -> bool {
    let bytes = sql.as_bytes();
    memchr::memchr3_iter(b'(', b'/', b'-', bytes)
        .any(|at| matches!(bytes[..at].trim_ascii_end(), [.., b'A' | b'a', b'S' | b's']))
}
