//! Tables as a source declares them: with names in place of positions, and with expressions as text.

use std::collections::HashMap;

use super::{Identity, LeftOut};
use crate::{
    rows::{RowSyntax, TableDescription},
    sql::{Name, ReferenceRules},
};

/// Declarations that the reader of an engine has collected.
#[derive(Debug)]
pub struct Draft {
    pub syntax: RowSyntax,
    pub tables: Vec<DraftTable>,
    pub left_out: Vec<LeftOut>,
    /// Index of each table by its folded name.
    indexes: HashMap<String, usize>,
}

#[derive(Clone, Debug, Default)]
pub struct DraftTable {
    pub name: DraftName,
    pub columns: Vec<DraftColumn>,
    pub constraints: Vec<Constraint>,
    pub role: Role,
    /// See [`Table::parents`](super::Table::parents).
    pub parents: Vec<String>,
    pub sql: String,
}

/// Name of a table or another object.
#[derive(Clone, Debug, Default)]
pub struct DraftName {
    /// Name as a manifest writes it.
    pub full: String,
    pub namespace: Option<String>,
    pub own: String,
    pub sql: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Table,
    /// Partition whose rows belong to the table with this index.
    PartOf(usize),
    /// Its rows are not data of the user.
    Internal,
}

#[derive(Clone, Debug, Default)]
pub struct DraftColumn {
    pub name: String,
    pub type_sql: String,
    pub required: bool,
    pub ignores_case: bool,
    /// Spaces at the end of a value do not count in expressions.
    pub is_padded: bool,
    pub collation: Option<String>,
    pub default: Option<String>,
    pub generated: Option<String>,
    pub identity: Option<Identity>,
    /// Definition of the column.
    pub sql: String,
}

#[derive(Clone, Debug)]
pub struct Constraint {
    pub name: Option<String>,
    pub rule: Rule,
    pub sql: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rule {
    Primary(Vec<Term>),
    Unique(Vec<Term>),
    Foreign {
        columns: Vec<String>,
        table: String,
        references: Vec<String>,
        rules: ReferenceRules,
    },
    Check {
        condition: String,
        /// Column that the word `VALUE` stands for.
        value: Option<String>,
    },
    Index {
        is_unique: bool,
        terms: Vec<Term>,
        condition: Option<String>,
    },
}

/// Part of a key or of an index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Term {
    /// Name of a column, or the SQL of an expression.
    pub text: String,
    pub is_column: bool,
    pub collation: Option<String>,
    pub is_descending: bool,
}

impl Draft {
    pub fn new(syntax: RowSyntax) -> Self {
        Self {
            syntax,
            tables: Vec::new(),
            left_out: Vec::new(),
            indexes: HashMap::new(),
        }
    }

    pub fn find(&self, full_name: &str) -> Option<usize> {
        self.indexes.get(&self.syntax.fold_name(full_name)).copied()
    }

    pub fn named(&self, name: Name<'_>) -> Option<usize> {
        self.find(&self.syntax.full_name(name))
    }

    /// Adds a table, and returns its index.
    pub fn add(&mut self, table: DraftTable) -> usize {
        let index = self.tables.len();
        (self.indexes).insert(self.syntax.fold_name(&table.name.full), index);
        self.tables.push(table);
        index
    }

    /// Adds what only the manifest knows about a table with rows. For a table of an extension, that is everything.
    pub fn complete(&mut self, described: &TableDescription, name: DraftName) -> usize {
        let syntax = self.syntax;
        let index = (self.find(&described.name)).unwrap_or_else(|| self.add(keys(described, name)));
        let table = &mut self.tables[index];
        for (position, column) in described.columns.iter().enumerate() {
            let row_numbers = syntax.features().row_number_names;
            let is_row_number = position == 0 && row_numbers.contains(&&*column.name);
            if !is_row_number && table.position(syntax, &column.name).is_none() {
                table.columns.push(DraftColumn {
                    name: column.name.clone(),
                    type_sql: column.native_type.clone(),
                    required: column.required,
                    default: column.default.clone(),
                    generated: column.generated.clone(),
                    sql: format!("{} {}", quoted(&column.name), column.native_type),
                    ..DraftColumn::default()
                });
            }
        }
        index
    }

    /// Lists something of a table as not converted.
    pub fn leave_out(&mut self, table: usize, object: LeftOut) {
        self.left_out.push(object.of(&self.tables[table].name.full));
    }
}

impl DraftTable {
    pub fn position(&self, syntax: RowSyntax, name: &str) -> Option<usize> {
        (self.columns.iter()).position(|column| syntax.is_same_name(&column.name, name))
    }

    /// Returns the statement that makes a change to this table.
    pub fn alter(&self, change: &str) -> String {
        format!("ALTER TABLE {} {change};", self.name.sql)
    }
}

impl Rule {
    pub fn noun(&self) -> &'static str {
        match self {
            Self::Primary(_) => "primary key",
            Self::Unique(_) => "unique key",
            Self::Foreign { .. } => "foreign key",
            Self::Check { .. } => "check",
            Self::Index { .. } => "index",
        }
    }
}

impl Constraint {
    pub fn left_out(&self, reason: &str) -> LeftOut {
        let name = self.name.clone().unwrap_or_else(|| match &self.rule {
            Rule::Foreign { columns, .. } => format!("({})", columns.join(", ")),
            _ => String::new(),
        });
        LeftOut::new(self.rule.noun(), name, reason, &self.sql)
    }
}

impl Term {
    pub fn column(name: &str) -> Self {
        Self {
            text: name.to_owned(),
            is_column: true,
            ..Self::default()
        }
    }
}

/// Quotes a name by the rules of the standard.
pub fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Returns a table without columns that has the keys of a manifest.
fn keys(described: &TableDescription, name: DraftName) -> DraftTable {
    let terms = |names: &Vec<String>| names.iter().map(|name| Term::column(name)).collect();
    let keys = &described.keys;
    let primary = (!keys.primary.is_empty()).then(|| Rule::Primary(terms(&keys.primary)));
    let unique = keys.unique.iter().map(|key| Rule::Unique(terms(key)));
    let foreign = keys.foreign.iter().map(|key| Rule::Foreign {
        columns: key.columns.clone(),
        table: key.table.clone(),
        references: key.references.clone(),
        rules: ReferenceRules::default(),
    });
    let constraint = |rule| Constraint {
        name: None,
        rule,
        sql: String::new(),
    };
    let rules = primary.into_iter().chain(unique).chain(foreign);
    DraftTable {
        name,
        constraints: rules.map(constraint).collect(),
        ..DraftTable::default()
    }
}
