//! Plans the tables, keys and indexes that a database gets in another engine.
//!
//! A [`SchemaReader`] derives a [`Blueprint`] from the [`Schema`] of a source, and a [`SchemaWriter`] turns that into the SQL of a target.
//! No SQL passes between them as text. Both list everything that they cannot express as [`LeftOut`].

mod assemble;
mod cast;
mod converter;
pub mod draft;
mod keys;
pub mod layout;
mod left_out;
pub mod names;
pub mod neutral;
mod reader;
pub mod render;
pub mod statement;

use snapshot::source::SourceError;

pub use self::{
    cast::{Cast, CastMemory, ColumnCast, Notation, UnknownCast},
    converter::{Converter, Habits, ValueWriter},
    left_out::{Guard, LeftOut, Renamed},
    reader::RowReader,
};
use crate::{
    database::{Database, Description},
    expression::Expression,
    rows::TableDescription,
    schema::Schema,
    sql::ReferenceRules,
    values::TypeKind,
};

/// Reads the schemas of an engine.
pub trait SchemaReader: Sync {
    /// Reads the schema of a database, and the rows of tables in which the engine keeps its counters.
    fn read_schema(
        &self,
        source: &Schema,
        database: &mut dyn Database,
    ) -> Result<Blueprint, SourceError>;
}

/// Writes schemas for an engine.
pub trait SchemaWriter: Sync {
    fn write_schema(&self, schema: &Blueprint) -> Written;
}

/// Tables that the target is to get. A survey of the rows can still change their types and keys.
#[derive(Clone, Debug, Default)]
pub struct Blueprint {
    pub tables: Vec<Table>,
    /// Objects of the source that have no neutral form.
    pub left_out: Vec<LeftOut>,
    pub sequences: Vec<NamedSequence>,
    /// The source has tables in more than one namespace.
    pub has_namespaces: bool,
    /// Texts are ordered by their bytes, and only ASCII letters have a case. Otherwise a locale decides both.
    pub has_ascii_rules: bool,
    /// A session can turn foreign keys off, although the engine is strict.
    pub has_unchecked_references: bool,
    /// Each text has a collation, which also holds for the results of functions. `left_out` lists them for all columns.
    pub has_default_collations: bool,
    /// The result of a generated column is rounded to its type.
    pub rounds_generated: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Table {
    /// Name in the source, as a manifest writes it.
    pub source_name: String,
    /// Namespace, unless it is the default of the engine.
    pub namespace: Option<String>,
    pub name: String,
    /// Source names of the tables from which this one inherits, and which show its rows in the source.
    pub parents: Vec<String>,
    /// Streams with the rows: several for a table with partitions, and none if the rows were not exported.
    pub parts: Vec<Part>,
    /// Columns. The generated ones come last. All keys and expressions name columns by their index in this list.
    pub columns: Vec<Column>,
    pub primary: Option<Key>,
    pub unique: Vec<Key>,
    pub foreign: Vec<ForeignKey>,
    pub checks: Vec<Check>,
    pub indexes: Vec<Index>,
}

/// Stream with rows of a table.
#[derive(Clone, Debug)]
pub struct Part {
    /// Index in [`Description::tables`].
    pub table: usize,
    /// Position in a row of each of [`Table::stored`].
    pub positions: Vec<usize>,
}

#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    pub kind: TypeKind,
    /// Position in the declaration of the table.
    pub rank: usize,
    /// The column refuses NULL.
    pub required: bool,
    /// Texts that differ only in case are equal.
    pub ignores_case: bool,
    /// Texts that differ only in spaces at their end are equal.
    pub ignores_padding: bool,
    /// Number of bytes of the longest text or blob, or 0 if no survey has read the column.
    pub longest: usize,
    /// Most digits before the point of a decimal, if the target limits them.
    pub whole_digits: u16,
    /// A value is JSON that some parsers refuse, if the target asks for that.
    pub has_unusual_json: bool,
    /// Type that replaces `kind` if a strict source has a value that does not fit.
    pub fallback: Option<TypeKind>,
    /// The longest or the largest value matters, although the source is strict.
    pub needs_survey: bool,
    /// The decimals of a file without types look like codes, whose last zeros count.
    pub may_have_codes: bool,
    /// Cast that [`RowReader::for_table`] applies to each value.
    pub cast: Option<ColumnCast>,
    pub default: Option<Formula>,
    pub generated: Option<Formula>,
    pub identity: Option<Identity>,
}

/// Expression with its declaration.
#[derive(Clone, Debug)]
pub struct Formula {
    pub expression: Expression,
    /// Statement in the SQL of the source. It is only saved if the target cannot express the formula.
    pub sql: String,
}

/// Counter that gives a column its values.
#[derive(Clone, Debug)]
pub struct Identity {
    /// Value of the next row. It is outside of the range of the column if the counter is exhausted.
    pub next: i128,
    pub step: i64,
    /// The column refuses other values.
    pub is_always: bool,
    pub sql: String,
}

/// Counter that an application can call by its name.
#[derive(Clone, Debug)]
pub struct NamedSequence {
    /// Name in the source, as [`Blueprint::left_out`] has it.
    pub source_name: String,
    /// Namespace, unless it is the default of the engine.
    pub namespace: Option<String>,
    pub name: String,
    pub next: i128,
    /// A column has it as its [`Identity`].
    pub is_identity: bool,
}

/// Primary or unique key.
#[derive(Clone, Debug)]
pub struct Key {
    pub name: Option<String>,
    pub columns: Vec<usize>,
    /// The source has an index, and no constraint.
    pub is_index: bool,
    pub sql: String,
}

#[derive(Clone, Debug)]
pub struct ForeignKey {
    pub name: Option<String>,
    pub columns: Vec<usize>,
    /// Index in [`Blueprint::tables`].
    pub table: usize,
    /// Columns of that table, in the order of `columns`.
    pub references: Vec<usize>,
    pub rules: ReferenceRules,
    pub sql: String,
}

#[derive(Clone, Debug)]
pub struct Check {
    pub name: Option<String>,
    /// Condition in the SQL of the source.
    pub condition: String,
    pub formula: Formula,
}

/// Index that is no [`Key`].
#[derive(Clone, Debug)]
pub struct Index {
    pub name: Option<String>,
    pub is_unique: bool,
    pub terms: Vec<IndexTerm>,
    /// Condition for the rows that the index has.
    pub condition: Option<Expression>,
    pub sql: String,
}

#[derive(Clone, Debug, PartialEq)]
pub struct IndexTerm {
    pub expression: Expression,
    pub is_descending: bool,
}

/// Schema in the SQL of a target.
#[derive(Clone, Debug, Default)]
pub struct Written {
    /// SQL before the rows.
    pub before: String,
    /// SQL after the rows.
    pub after: String,
    /// Streams of the tables, in the order of [`Blueprint::tables`].
    pub tables: Vec<WrittenTable>,
    /// Streams that follow those of the tables, each with its complete lines. They have the counters of identities.
    pub internal: Vec<(TableDescription, Vec<Vec<u8>>)>,
    /// All of [`Blueprint::left_out`], and the objects that the target cannot express.
    pub left_out: Vec<LeftOut>,
    pub renamed: Vec<Renamed>,
    /// Names of the unique indexes that enforce a key of the source, under another name than the key.
    pub added_indexes: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct WrittenTable {
    pub description: TableDescription,
    /// Number of values in a row before those of [`Table::stored`]. They are NULL, and the engine fills them.
    pub padding: usize,
}

impl Blueprint {
    pub fn read(
        converter: &dyn Converter,
        database: &mut dyn Database,
    ) -> Result<Self, SourceError> {
        let source =
            Schema::parse(database.description()).map_err(|error| SourceError::Unsupported {
                what: error.to_string(),
            })?;
        converter.schema().read_schema(&source, database)
    }

    /// Keeps the tables for which `keep` returns true, and the foreign keys between them.
    pub fn retain(&mut self, keep: impl Fn(&Table) -> bool) {
        let (mut indexes, mut removed) = (Vec::new(), Vec::new());
        for table in std::mem::take(&mut self.tables) {
            let is_kept = keep(&table);
            indexes.push(is_kept.then_some(self.tables.len()));
            match is_kept {
                true => self.tables.push(table),
                false => removed.push(table.source_name),
            }
        }
        removed.sort();
        let is_removed = |name: &String| removed.binary_search(name).is_ok();
        (self.left_out).retain(|object| !object.table.as_ref().is_some_and(is_removed));
        for table in &mut self.tables {
            for mut key in std::mem::take(&mut table.foreign) {
                if let Some(index) = indexes[key.table] {
                    key.table = index;
                    table.foreign.push(key);
                } else {
                    let reason = "the table that it refers to is not imported";
                    self.left_out.push(table.foreign_left_out(&key, reason));
                }
            }
        }
    }

    /// Returns the schema of a source without SQL. `declared` returns the type of a column.
    #[must_use]
    pub fn of_plain_tables(
        description: &Description,
        declared: &dyn Fn(&protocol::manifest::Column) -> TypeKind,
    ) -> Self {
        let table = |(index, table): (usize, &TableDescription)| {
            let columns = table.row_columns().enumerate();
            let columns = Vec::from_iter(
                columns.map(|(rank, column)| Column::new(&column.name, declared(column), rank)),
            );
            Table {
                source_name: table.name.clone(),
                name: table.name.clone(),
                parts: vec![Part {
                    table: index,
                    positions: (0..columns.len()).collect(),
                }],
                columns,
                ..Table::default()
            }
        };
        Self {
            tables: description.tables.iter().enumerate().map(table).collect(),
            ..Self::default()
        }
    }
}

impl Table {
    /// Returns the columns that have a value in each row.
    #[must_use]
    pub fn stored(&self) -> &[Column] {
        let stored = self.columns.partition_point(|c| c.generated.is_none());
        &self.columns[..stored]
    }

    /// Returns the primary key and the unique keys.
    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.primary.iter().chain(&self.unique)
    }

    /// Describes a foreign key of this table that does not arrive.
    #[must_use]
    pub fn foreign_left_out(&self, key: &ForeignKey, reason: &str) -> LeftOut {
        let name = (key.name.clone()).unwrap_or_else(|| self.list(&key.columns));
        LeftOut::new("foreign key", name, reason, &key.sql).of(&self.source_name)
    }

    /// Returns the names of columns for a message.
    #[must_use]
    pub fn list(&self, columns: &[usize]) -> String {
        let names = columns.iter().map(|&at| &*self.columns[at].name);
        format!("({})", Vec::from_iter(names).join(", "))
    }
}

impl Column {
    #[must_use]
    pub fn new(name: &str, kind: TypeKind, rank: usize) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            rank,
            required: false,
            ignores_case: false,
            ignores_padding: false,
            longest: 0,
            whole_digits: 0,
            has_unusual_json: false,
            fallback: None,
            needs_survey: false,
            may_have_codes: false,
            cast: None,
            default: None,
            generated: None,
            identity: None,
        }
    }
}

impl Check {
    /// Returns the name of the check for a message. Without one, that is its condition.
    #[must_use]
    pub fn title(&self) -> String {
        let words = || Vec::from_iter(self.condition.split_whitespace()).join(" ");
        (self.name.clone()).unwrap_or_else(|| format!("({})", words()))
    }
}

impl Identity {
    /// Moves the counter behind a value of its column.
    pub fn skip_past(&mut self, largest: i64) {
        if self.step > 0 && self.next <= largest.into() {
            self.next = i128::from(largest) + i128::from(self.step);
        }
    }
}
