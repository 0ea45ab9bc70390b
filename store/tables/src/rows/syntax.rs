//! Questions about the rows and the SQL of an engine. No answer has a default: a wrong one could leave rows in a copy.

use std::{collections::HashMap, fmt::Debug, ops::Range, sync::Arc};

use protocol::manifest::{Column, StreamKind, StreamMeta};

use super::{Codec, Predicate, Query, TableDescription};
use crate::{
    sql::{Cursor, Definition, FirstToken, Grammar, Name, Precedence, Token, TokenKind},
    values::Type,
};

/// Syntax of the rows and the schema of a source.
pub type RowSyntax = &'static dyn Syntax;

/// Form in which the streams of an engine contain its tables.
pub trait Syntax: Codec + Debug + Sync {
    fn features(&self) -> &'static Features;

    /// Returns the syntax of a database whose schema begins with these bytes, which can name an encoding.
    fn for_schema(&'static self, start: &[u8]) -> RowSyntax;

    /// Returns false if the SQL of a schema is in another encoding than UTF-8.
    fn is_utf8(&self, script: &[u8]) -> bool;

    /// Returns the name of the stream with the SQL before or after the rows, or `None` if there is no such stream.
    fn script_name(&self, kind: StreamKind, source: &str) -> Option<String>;

    /// Returns the parts of a stream before and after the rows, or `None` if a name is malformed. An engine with partitions
    /// inserts the rows through the table `into`.
    fn head_and_tail(&self, table: &TableDescription, into: &str) -> Option<(String, Vec<u8>)>;

    /// Returns a lower limit of the size of a table in any plain format, in bytes.
    fn min_plain_size(&self, table: &StreamMeta) -> u64;

    /// Returns the command for `schema.sql` that loads a table from a CSV file, if there is one. The file ends with
    /// the `computed` columns.
    fn load_command(&self, table: &StreamMeta, computed: &[String], file: &str) -> Option<String>;

    /// Returns the position of each statement in a script, or a description of content that no export can have written.
    fn statements(&self, sql: &str) -> Result<Vec<Range<usize>>, String>;

    /// Reads the token at the start of a text that is not empty.
    fn first_token(&self, sql: &str, previous: Option<&Token>) -> FirstToken;

    /// Returns `SCHEMA.TABLE` as a manifest writes it.
    fn table_name(&self, schema: String, table: String) -> String;

    /// Returns the type of a column. Only a [`Schema`](crate::schema::Schema) knows the types that a database defines itself.
    fn column_type(&self, column: &Column) -> Type;

    /// Compiles a condition, or returns the reason why only the database can evaluate it.
    fn compile(&self, query: &Query<'_>) -> Result<Arc<dyn Predicate>, String>;

    /// Returns `None` if the engine has no sequences, and its schemas say nothing about the rows.
    fn sequences(&self) -> Option<&'static dyn SequenceSyntax>;

    /// Returns `None` if the engine has none of these objects.
    fn objects(&self) -> Option<&'static dyn SchemaObjects>;
}

impl dyn Syntax {
    /// Returns the tokens in a part of a script, without white space.
    #[must_use]
    pub fn tokens(&self, sql: &str, within: Range<usize>) -> Vec<Token> {
        let mut found = Vec::new();
        let mut at = within.start;
        while at < within.end {
            let (kind, text, len) = self.first_token(&sql[at..within.end], found.last());
            found.extend(kind.map(|kind| Token {
                kind,
                text,
                span: at..at + len,
            }));
            at += len;
        }
        found
    }

    /// Returns the tokens of a text without its comments.
    #[must_use]
    pub fn significant(&self, sql: &str) -> Vec<Token> {
        let mut tokens = self.tokens(sql, 0..sql.len());
        tokens.retain(|token| token.kind != TokenKind::Comment);
        tokens
    }

    /// Parses the tokens of one statement, which have no comments.
    #[must_use]
    pub fn parse<'a>(&self, tokens: &'a [Token]) -> Definition<'a> {
        Definition::parse(self.features().grammar, tokens)
    }

    /// Returns a name as a manifest writes it.
    #[must_use]
    pub fn full_name(&self, name: Name<'_>) -> String {
        match name.namespace {
            Some(namespace) => self.table_name(namespace.to_owned(), name.own.to_owned()),
            None => name.own.to_owned(),
        }
    }

    /// Returns a name from a manifest without quotes, and without the namespace `public`.
    #[must_use]
    pub fn plain_name(&self, name: &str) -> String {
        if !self.features().has_schemas {
            return name.to_owned();
        }
        Cursor(&self.tokens(name, 0..name.len()))
            .name()
            .unwrap_or_default()
    }

    /// Returns the namespace in a name from a manifest.
    #[must_use]
    pub fn namespace(&self, name: &str) -> Option<String> {
        let tokens = self
            .features()
            .has_schemas
            .then(|| self.tokens(name, 0..name.len()))?;
        Name::read(&mut Cursor(&tokens))?
            .namespace
            .map(str::to_owned)
    }

    /// Returns the name of a column in quotes.
    #[must_use]
    pub fn quote_name(&self, name: &str) -> String {
        let quote = self.features().name_quote;
        [quote, &name.replace(quote, &quote.repeat(2)), quote].concat()
    }

    #[must_use]
    pub fn is_same_name(&self, one: &str, other: &str) -> bool {
        one == other || self.features().ignores_case && one.eq_ignore_ascii_case(other)
    }

    /// Returns the same text for all names of tables that the engine considers equal.
    #[must_use]
    pub fn fold_name(&self, name: &str) -> String {
        match self.features().ignores_case {
            true => name.to_ascii_lowercase(),
            false => name.to_owned(),
        }
    }
}

/// Properties of an engine.
#[derive(Debug)]
pub struct Features {
    /// The streams are SQL. Otherwise each row is a JSON object.
    pub has_sql: bool,
    /// Names of tables begin with a schema, by default `public`, and can have quotes.
    pub has_schemas: bool,
    /// A database is a single schema with the same name.
    pub is_one_schema: bool,
    /// `CREATE TABLE` contains the indexes, labels, comments and partitions of a table, and code has a definer.
    pub has_inline_definitions: bool,
    pub grammar: &'static Grammar,
    pub name_quote: &'static str,
    /// Names of tables that differ only in case are equal.
    pub ignores_case: bool,
    /// A column refuses values of other types, and longer ones.
    pub is_strict: bool,
    /// An ordinary session cannot turn off the checks of foreign keys.
    pub enforces_references: bool,
    /// Start of the names of the tables with statistics or counters.
    pub internal_prefix: Option<&'static str>,
    /// Internal table with samples of the values of other tables.
    pub samples_table: Option<&'static str>,
    /// Names under which the hidden number of a row can be its first value.
    pub row_number_names: &'static [&'static str],
    /// Collation that ignores the case of letters.
    pub caseless_collation: Option<&'static str>,
    /// Collation that ignores spaces at the end.
    pub unpadded_collation: Option<&'static str>,
    pub precedence: Precedence,
    /// First tokens of the statements that an export writes itself, and that contain nothing of the user.
    pub own_statements: &'static [&'static str],
}

/// SQL for the values of sequences.
pub trait SequenceSyntax: Sync {
    /// Returns the first tokens of [`SequenceSyntax::set_sequence`].
    fn set_sequence_start(&self) -> &'static str;

    /// Returns the statement that sets the sequence with a name in quotes. An import recognises exactly this form.
    fn set_sequence(&self, literal: &str, value: i64, is_called: bool) -> String;
}

/// SQL for the objects that depend on rows: sequences, large objects, and vectors for text search.
pub trait SchemaObjects: Sync {
    /// Returns the statement that moves the sequence of a column behind its values, or `None` if it has none.
    fn advance_sequence(&self, table: &str, column: &Column) -> Option<String>;

    /// Returns the id of the large object that a line begins.
    fn large_object_id(&self, line: &[u8]) -> Option<u32>;

    /// Returns the next bytes of a large object that a line has.
    fn large_object_part(&self, line: &[u8]) -> Option<Vec<u8>>;

    /// Returns a name without the schema of the engine's own objects.
    fn without_catalog<'a>(&self, name: &'a str) -> &'a str;

    /// Returns the names of the engine's own configurations for text search, with spaces between them.
    fn search_configs(&self) -> &'static str;

    /// Returns the constant for a configuration for text search.
    fn search_config(&self, name: &str) -> String;

    /// Adds what a statement of a script says about vectors.
    fn read_vector_source(&self, script: &str, statement: &[Token], found: &mut VectorSources);

    /// Returns the statement that fills the empty values of a vector.
    fn fill_vector(&self, vector: &TextVector<'_>) -> String;
}

/// Vector for text search that a restore computes. All texts are SQL.
#[derive(Debug)]
pub struct TextVector<'a> {
    pub table: &'a str,
    /// The partitions of the table count too.
    pub has_partitions: bool,
    pub column: &'a str,
    pub config: Option<String>,
    pub from: Vec<String>,
    /// Number of characters that count.
    pub len_max: Option<usize>,
}

/// Objects of a schema from which the engine computes vectors for text search.
#[derive(Debug, Default)]
pub struct VectorSources {
    /// Triggers by their table and their column.
    pub triggers: HashMap<(String, String), VectorTrigger>,
    /// Name in SQL of each configuration that the schema creates.
    pub configs: HashMap<String, String>,
}

#[derive(Debug)]
pub struct VectorTrigger {
    /// Expression for the configuration.
    pub config: String,
    /// Names of the columns with the text.
    pub from: Vec<String>,
}
