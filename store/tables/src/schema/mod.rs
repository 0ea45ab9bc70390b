//! The schema of a database: its statements, what they declare, and edits of them.
//!
//! Each item keeps its place in the SQL, so that an edit leaves all other text as it is. Statements that the parser does not know
//! stay opaque text. Rules ask questions and request edits. Only engines get tokens.
//!
//! Names have no quotes, and lack the namespace `public`.

mod column;
mod comparisons;
mod condition;
mod constants;
mod constraint;
mod editor;
mod formulas;
mod fragment;
mod generated;
mod labelled;
mod limits;
mod lookup;
mod manifest;
mod mentions;
mod partitions;
mod pieces;
mod properties;
mod read;
mod removals;
mod script;
mod sequence_calls;
mod sequences;
mod statement;
mod table;
mod types;
mod views;

use std::{collections::BTreeMap, ops::Range};

pub use self::{
    column::{ColumnDefinition, DefaultValue, DomainDefinition, Label},
    condition::Condition,
    constants::{Code, Meaning},
    constraint::{Constraint, ConstraintKind, Index},
    editor::Editor,
    formulas::Formulas,
    fragment::Fragment,
    generated::GeneratedColumn,
    labelled::LabelledText,
    lookup::UnknownName,
    mentions::{Mentions, Word},
    partitions::{Attachment, Bound, End, ListedValue, Partitions},
    pieces::Piece,
    properties::Usage,
    script::{Edit, MalformedSchema},
    sequence_calls::SequenceCall,
    sequences::{Sequence, SequenceOptions},
    statement::{Content, Object, Statement},
    table::{Column, Table},
    views::View,
};
use self::{lookup::Lookup, script::Script};
use crate::rows::{RowSyntax, VectorSources};

/// Tables with rows, and all declarations by the name of their table or type.
#[derive(Debug)]
pub struct Schema {
    pub syntax: RowSyntax,
    /// Name of the database, if it is a single schema.
    pub name: Option<String>,
    pub tables: Vec<Table>,
    pub columns: BTreeMap<String, Vec<ColumnDefinition>>,
    /// Constraints of tables and of domains, other than the keys in the manifest.
    pub constraints: BTreeMap<String, Vec<Constraint>>,
    /// Defaults that contain text or a long number.
    pub defaults: Vec<DefaultValue>,
    /// Labels of enumerated types. A type without a name is called `TABLE.COLUMN`.
    pub enums: BTreeMap<String, Vec<Label>>,
    pub domains: BTreeMap<String, DomainDefinition>,
    /// Type of the bounds of each range and multirange that has their usual order.
    pub ranges: BTreeMap<String, String>,
    /// Columns of the keys with `WITHOUT OVERLAPS`.
    pub temporal_keys: BTreeMap<String, Vec<Vec<String>>>,
    /// Name in SQL of each table that is partitioned by a hash.
    pub hash_partitioned: BTreeMap<String, String>,
    /// Parents of each table that inherits.
    pub inherits: BTreeMap<String, Vec<String>>,
    /// Indexes and partitions that are part of the statement of their table.
    pub indexes: BTreeMap<String, Vec<Index>>,
    pub partitions: BTreeMap<String, Partitions>,
    /// Partitions that are tables of their own.
    pub attachments: Vec<Attachment>,
    /// Tables whose columns or bounds the parser does not understand.
    pub unread_tables: Vec<String>,
    /// Full-text tables that have the words of their texts, but not the texts.
    pub contentless_indexes: Vec<String>,
    /// Statement that declares each virtual table.
    virtual_tables: BTreeMap<String, Range<usize>>,
    partition_of: BTreeMap<String, String>,
    /// See [`Description::collation`](crate::database::Description::collation).
    collation: Option<String>,
    script: Script,
    lookup: Lookup,
}

impl Schema {
    /// Returns a schema without statements.
    #[must_use]
    fn empty(syntax: RowSyntax) -> Self {
        Self {
            columns: BTreeMap::new(),
            constraints: BTreeMap::new(),
            defaults: Vec::new(),
            enums: BTreeMap::new(),
            domains: BTreeMap::new(),
            ranges: BTreeMap::new(),
            temporal_keys: BTreeMap::new(),
            hash_partitioned: BTreeMap::new(),
            inherits: BTreeMap::new(),
            indexes: BTreeMap::new(),
            partitions: BTreeMap::new(),
            attachments: Vec::new(),
            unread_tables: Vec::new(),
            contentless_indexes: Vec::new(),
            virtual_tables: BTreeMap::new(),
            partition_of: BTreeMap::new(),
            syntax,
            script: Script::default(),
            name: None,
            collation: None,
            tables: Vec::new(),
            lookup: Lookup::default(),
        }
    }

    #[must_use]
    pub fn statements(&self) -> &[Statement] {
        &self.script.statements
    }

    pub fn column(&self, table: &str, name: &str) -> Option<&ColumnDefinition> {
        self.columns
            .get(table)?
            .iter()
            .find(|column| column.name == name)
    }

    /// Returns a name, followed by those of the partitioned tables above it.
    pub fn with_partitioned(&self, name: &str) -> Vec<String> {
        let above = std::iter::successors(Some(name.to_owned()), |name| {
            self.partition_of.get(name).cloned()
        });
        // A hostile schema can have a cycle.
        above.take(self.partition_of.len() + 1).collect()
    }

    /// Returns a name, followed by those of all tables whose constraints it inherits.
    pub fn with_ancestors(&self, name: &str) -> Vec<String> {
        let (mut names, mut next) = (self.with_partitioned(name), 0);
        while let Some(name) = names.get(next) {
            let parents = self.inherits.get(name).into_iter().flatten();
            names.extend(
                parents
                    .filter(|parent| !names.contains(parent))
                    .cloned()
                    .collect::<Vec<_>>(),
            );
            next += 1;
        }
        names
    }

    #[must_use]
    pub fn is_virtual(&self, table: &str) -> bool {
        self.virtual_tables.contains_key(table)
    }

    #[must_use]
    pub fn vector_sources(&self) -> VectorSources {
        let mut found = VectorSources::default();
        if let Some(objects) = self.syntax.objects() {
            for statement in self.statements() {
                objects.read_vector_source(&self.script.text, statement.tokens(), &mut found);
            }
        }
        found
    }
}
