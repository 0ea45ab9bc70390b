//! Tables with rows: the columns and keys in a manifest, joined with all that the SQL says about them.

use std::collections::BTreeSet;

use super::{ColumnDefinition, Constraint, Fragment, MalformedSchema, Schema, lookup::Lookup};
use crate::{
    database::Description,
    rows::{RowCodec, TableDescription},
    values::Type,
};

/// Endings of the tables in which virtual tables of SQLite keep their data.
const SHADOW_ENDINGS: [&str; 11] = [
    "data", "idx", "content", "docsize", "config", "segments", "segdir", "stat", "node", "parent",
    "rowid",
];

/// Table with rows of its own. Names have no quotes, and lack the schema `public`.
#[derive(Clone, Debug)]
pub struct Table {
    /// Position in [`Schema::tables`].
    pub index: usize,
    /// Name of the table, and those of the partitioned or virtual tables above it.
    pub names: Vec<String>,
    /// Name in SQL of the table through which rows are inserted.
    pub entrance: String,
    /// Columns that have a value in each row.
    pub columns: Vec<Column>,
    pub primary: Vec<usize>,
    /// Keys with `WITHOUT OVERLAPS`. The last column of each is its period.
    pub temporal_keys: Vec<Vec<usize>>,
    pub description: TableDescription,
    pub codec: RowCodec,
    /// The table has statistics or counters of the engine. They describe all rows, so no copy contains them.
    pub is_internal: bool,
    /// The table holds the data of a virtual table, in the format of its module.
    pub is_shadow: bool,
    /// Positions of the columns that the database computes, among those that the table declares.
    generated: Vec<usize>,
}

#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    pub domain: Type,
    /// The column is the hidden number of the row.
    pub is_rowid: bool,
}

impl Schema {
    /// Analyses the SQL and the tables of a database.
    pub fn read(database: &Description) -> Result<Self, MalformedSchema> {
        let mut schema = Self::parse(database)?;
        schema.name = database
            .syntax
            .features()
            .is_one_schema
            .then(|| database.source.name.clone());
        schema.collation.clone_from(&database.collation);
        schema.tables = database
            .tables
            .iter()
            .enumerate()
            .map(|(index, table)| schema.describe(index, table))
            .collect();
        schema.lookup = Lookup::new(&schema);
        Ok(schema)
    }

    /// Frees the statements and their declarations, which take most of the memory. Only the tables are usable afterwards.
    pub fn forget_sql(&mut self) {
        let old = std::mem::replace(self, Self::empty(self.syntax));
        self.name = old.name;
        self.tables = old.tables;
        self.lookup = old.lookup;
        self.lookup.views.clear();
    }

    #[must_use]
    pub fn describe(&self, index: usize, table: &TableDescription) -> Table {
        let name = self.syntax.plain_name(&table.name);
        let mut names = self.with_partitioned(&name);
        // A changed value can belong to another partition. The hash of an enum even differs between databases.
        let hashed = names
            .iter()
            .filter_map(|name| self.hash_partitioned.get(name))
            .next_back();
        let entrance = hashed.unwrap_or(&table.name).clone();
        let owner = name
            .rsplit_once('_')
            .filter(|(owner, ending)| SHADOW_ENDINGS.contains(ending) && self.is_virtual(owner));
        names.extend(owner.map(|(owner, _)| owner.to_owned()));
        let features = self.syntax.features();
        let column = |(position, column): (usize, &protocol::manifest::Column)| {
            let definition = self.column(&name, &column.name);
            let mut domain = self.column_type(&name, column);
            domain.is_required |= table.keys.primary.contains(&column.name);
            let collation = definition.and_then(|found| found.collation.as_deref());
            let has_collation = |name| collation.is_some_and(|own| own.eq_ignore_ascii_case(name));
            domain.ignores_case |= features.caseless_collation.is_some_and(has_collation);
            domain.ignores_padding |= features.unpadded_collation.is_some_and(has_collation);
            let is_rowid = position == 0
                && definition.is_none()
                && features.row_number_names.contains(&&*column.name);
            Column {
                name: column.name.clone(),
                domain,
                is_rowid,
            }
        };
        let mut columns: Vec<Column> = table.row_columns().enumerate().map(column).collect();
        columns.shrink_to_fit();
        let position = |name: &String| columns.iter().position(|column| column.name == *name);
        let temporal_keys = (names.iter().filter_map(|name| self.temporal_keys.get(name)))
            .flatten()
            .filter_map(|key| key.iter().map(position).collect())
            .collect();
        Table {
            temporal_keys,
            generated: self.generated_positions(&name, &columns),
            index,
            is_internal: features
                .internal_prefix
                .is_some_and(|prefix| name.starts_with(prefix)),
            is_shadow: owner.is_some(),
            primary: table.keys.primary.iter().filter_map(position).collect(),
            names,
            entrance,
            columns,
            description: table.clone(),
            codec: RowCodec::new(self.syntax, table),
        }
    }

    fn generated_positions(&self, table: &str, stored: &[Column]) -> Vec<usize> {
        let stored: BTreeSet<&str> = stored.iter().map(|column| &*column.name).collect();
        let definitions = self.columns.get(table).into_iter().flatten();
        let generated = definitions
            .enumerate()
            .filter(|(_, column)| !stored.contains(&*column.name));
        generated.map(|(position, _)| position).collect()
    }

    pub fn definition(&self, table: &Table, column: usize) -> Option<&ColumnDefinition> {
        self.column(table.own_name(), &table.columns[column].name)
    }

    pub fn user_tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.iter().filter(|table| !table.is_internal)
    }

    /// Returns the constraints of a table, with the inherited ones.
    pub fn constraints<'a>(&'a self, table: &Table) -> impl Iterator<Item = &'a Constraint> {
        let names = self.with_ancestors(table.own_name());
        names
            .into_iter()
            .filter_map(|name| self.constraints.get(&name))
            .flatten()
    }

    /// Returns the columns that the database computes.
    pub fn generated<'a>(&'a self, table: &'a Table) -> impl Iterator<Item = &'a ColumnDefinition> {
        let definitions = self.columns.get(table.own_name());
        (table.generated.iter()).filter_map(move |&position| definitions?.get(position))
    }

    /// Returns the columns that an expression depends on, also through generated columns.
    pub fn mentioned(&self, table: &Table, expression: &Fragment) -> Vec<usize> {
        let has =
            |names: &[&str], name: &str| names.iter().any(|one| one.eq_ignore_ascii_case(name));
        let mut names = Vec::from_iter(expression.operands());
        let mut generated = Vec::from_iter(self.generated(table));
        while let Some(used) = generated
            .iter()
            .position(|column| has(&names, &column.name))
        {
            names.extend(generated.swap_remove(used).body.operands());
        }
        (0..table.columns.len())
            .filter(|&column| has(&names, &table.columns[column].name))
            .collect()
    }
}

impl Table {
    pub fn has_column(&self, name: &str) -> bool {
        self.columns.iter().any(|column| column.name == name)
    }

    /// Returns what the manifest says of a column. It says nothing of a hidden rowid.
    pub fn described(&self, column: usize) -> Option<&protocol::manifest::Column> {
        let mut described = self.description.columns.iter();
        described.find(|one| one.name == self.columns[column].name)
    }

    /// Returns true for a column `x_id` beside a column `x_type`.
    pub fn looks_polymorphic(&self, column: usize) -> bool {
        self.columns[column]
            .name
            .strip_suffix("_id")
            .is_some_and(|start| {
                self.columns
                    .iter()
                    .any(|other| other.name.strip_suffix("_type") == Some(start))
            })
    }

    /// Returns the name for rules and reports. All partitions of a table have the same.
    pub fn name(&self) -> &str {
        self.names.last().expect("a table has a name")
    }

    pub fn own_name(&self) -> &str {
        &self.names[0]
    }

    /// Returns a name such as `orders.id`.
    pub fn label(&self, column: usize) -> String {
        format!("{}.{}", self.name(), self.columns[column].name)
    }
}
