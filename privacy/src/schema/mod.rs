//! Tables and columns as the rules name them, each column with the values that it accepts.
//!
//! This joins the columns and keys in a manifest with the [`tables::schema::Schema`] of its SQL.

mod condition;
mod fit;
pub mod hstore;
mod lookup;
mod period;

use std::collections::BTreeSet;

pub(crate) use condition::{Condition, Evaluator};
pub(crate) use fit::{kind_of, refusal, starts_with_date};
pub(crate) use lookup::by_table;
pub use period::Timeline;
pub use tables::rows::Array;

use tables::{
    database::Description,
    pattern::TablePattern,
    rows::{RowCodec, RowSyntax, TableDescription},
    schema::{ColumnDefinition, Constraint, Edit, Fragment},
    values::Type,
};

use self::lookup::Lookup;
use crate::{PrivacyError, Problem, spelling::letters::composed};

/// Endings of the tables in which virtual tables of SQLite keep their data.
const SHADOW_ENDINGS: [&str; 11] = [
    "data", "idx", "content", "docsize", "config", "segments", "segdir", "stat", "node", "parent",
    "rowid",
];

#[derive(Debug)]
pub struct Schema {
    pub(crate) syntax: RowSyntax,
    /// Name of the database, if it is a single schema.
    pub(crate) name: Option<String>,
    pub(crate) tables: Vec<Table>,
    /// All that the SQL says.
    pub(crate) declared: tables::schema::Schema,
    lookup: Lookup,
}

/// Table with rows of its own. Names have no quotes, and lack the schema `public`.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    /// Position in [`Schema::tables`].
    pub(crate) index: usize,
    /// Name of the table, and those of the partitioned or virtual tables above it.
    pub(crate) names: Vec<String>,
    /// Name in SQL of the table through which rows are inserted.
    pub(crate) entrance: String,
    /// Columns that have a value in each row.
    pub(crate) columns: Vec<Column>,
    pub(crate) primary: Vec<usize>,
    /// Keys with `WITHOUT OVERLAPS`. The last column of each is its period.
    pub(crate) temporal_keys: Vec<Vec<usize>>,
    pub(crate) description: TableDescription,
    pub(crate) codec: RowCodec,
    /// The table has statistics or counters of the engine. They describe all rows, so no copy contains them.
    pub(crate) is_internal: bool,
    /// The table holds the data of a virtual table, in the format of its module.
    pub(crate) is_shadow: bool,
    /// Positions of the columns that the database computes, among those that the table declares.
    generated: Vec<usize>,
}

#[derive(Clone, Debug)]
pub(crate) struct Column {
    pub(crate) name: String,
    pub(crate) domain: Type,
    /// The column is the hidden number of the row.
    pub(crate) is_rowid: bool,
}

impl Schema {
    /// Analyses the SQL and the tables of a database.
    ///
    /// # Errors
    /// The SQL is malformed.
    pub fn read(database: &Description) -> Result<Self, PrivacyError> {
        let mut schema = Self {
            syntax: database.syntax,
            name: (database.syntax.features().is_one_schema).then(|| database.source.name.clone()),
            tables: Vec::new(),
            declared: tables::schema::Schema::read(database)?,
            lookup: Lookup::default(),
        };
        schema.tables = database
            .tables
            .iter()
            .enumerate()
            .map(|(index, table)| schema.describe(index, table))
            .collect();
        schema.lookup = Lookup::new(&schema);
        Ok(schema)
    }

    fn describe(&self, index: usize, table: &TableDescription) -> Table {
        let name = self.syntax.plain_name(&table.name);
        let mut names = self.declared.with_partitioned(&name);
        // A changed value can belong to another partition. The hash of an enum even differs between databases.
        let hashed = names
            .iter()
            .filter_map(|name| self.declared.hash_partitioned.get(name))
            .next_back();
        let entrance = hashed.unwrap_or(&table.name).clone();
        let owner = name.rsplit_once('_').filter(|(owner, ending)| {
            SHADOW_ENDINGS.contains(ending) && self.declared.is_virtual(owner)
        });
        names.extend(owner.map(|(owner, _)| owner.to_owned()));
        let features = self.syntax.features();
        let column = |(position, column): (usize, &protocol::manifest::Column)| {
            let definition = self.declared.column(&name, &column.name);
            let mut domain = self.declared.column_type(&name, column);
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
        let temporal_keys = (names
            .iter()
            .filter_map(|name| self.declared.temporal_keys.get(name)))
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
        let definitions = self.declared.columns.get(table).into_iter().flatten();
        let generated = definitions
            .enumerate()
            .filter(|(_, column)| !stored.contains(&*column.name));
        generated.map(|(position, _)| position).collect()
    }

    /// Frees the statements and their declarations, which take most of the memory. Only the tables are usable afterwards.
    pub(crate) fn forget_sql(&mut self) {
        self.declared = tables::schema::Schema::empty(self.syntax);
        self.lookup.views.clear();
    }

    /// Returns the edits that remove what no changed copy may contain.
    pub(crate) fn common_edits(&self) -> Vec<Edit> {
        let shadows = self.tables.iter().filter(|table| table.is_shadow);
        let mut edits = self
            .declared
            .drop_tables(&shadows.flat_map(|table| &table.names).collect());
        edits.extend(self.declared.drop_accounts());
        edits.extend(self.declared.drop_second_texts());
        edits
    }

    pub(crate) fn definition(&self, table: &Table, column: usize) -> Option<&ColumnDefinition> {
        self.declared
            .column(table.own_name(), &table.columns[column].name)
    }

    /// Returns the table with a name, or all its partitions.
    pub(crate) fn find(&self, name: &str) -> Result<Vec<&Table>, Problem> {
        let found = self.named(name);
        match found.is_empty() {
            true => Err(Problem::unknown(
                "table",
                name,
                self.user_tables().map(Table::name),
            )),
            false => Ok(found),
        }
    }

    /// Returns the same tables as [`Schema::find`], or none. It does not search all tables for a similar name.
    pub(crate) fn named(&self, name: &str) -> Vec<&Table> {
        let name = match self.syntax.features().has_schemas {
            true => name.strip_prefix("public.").unwrap_or(name),
            false => name,
        };
        let positions = self.lookup.tables.get(&self.syntax.fold_name(name));
        let positions = positions.into_iter().flatten();
        positions.map(|&position| &self.tables[position]).collect()
    }

    /// Returns the table with a name or, if there is none, those that match it as a pattern.
    pub(crate) fn matching(&self, text: &str) -> Vec<&Table> {
        let named = self.named(text);
        if !named.is_empty() {
            return named;
        }
        let pattern = text.strip_prefix("public.").unwrap_or(text);
        let Ok(pattern) = pattern.parse::<TablePattern>() else {
            return named;
        };
        let is_match = |table: &&Table| pattern.matches(&table.names);
        self.user_tables().filter(is_match).collect()
    }

    /// Returns the columns with a name such as `orders.id` or `*.orders.id`, or none.
    pub(crate) fn columns_named(&self, name: &str) -> Vec<(&Table, usize)> {
        let (table, column) = name.rsplit_once('.').unwrap_or_default();
        let tables = self.matching(table).into_iter();
        tables
            .filter_map(|table| Some((table, table.column(column).ok()?)))
            .collect()
    }

    /// Returns the column with a name such as `orders.id`, in each partition.
    pub(crate) fn find_column(&self, name: &str) -> Result<Vec<(&Table, usize)>, Problem> {
        let malformed = || {
            Problem::new(
                format!("{name:?} is not the name of a column"),
                "write TABLE.COLUMN",
            )
        };
        let (table, column) = name.rsplit_once('.').ok_or_else(malformed)?;
        self.find(table)?
            .into_iter()
            .map(|table| Ok((table, table.column(column)?)))
            .collect()
    }

    pub(crate) fn user_tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.iter().filter(|table| !table.is_internal)
    }

    /// Returns the constraints of a table, with the inherited ones.
    pub(crate) fn constraints<'a>(&'a self, table: &Table) -> impl Iterator<Item = &'a Constraint> {
        let names = self.declared.with_ancestors(table.own_name());
        names
            .into_iter()
            .filter_map(|name| self.declared.constraints.get(&name))
            .flatten()
    }

    /// Returns the unique indexes of the materialised views that read a table. Their columns usually have the same names.
    pub(crate) fn indexes_of_views<'a>(
        &'a self,
        table: &Table,
    ) -> impl Iterator<Item = &'a Constraint> + use<'a> {
        let name = table.name().rsplit('.').next().unwrap_or_default();
        let views = self.lookup.views.get(&name.to_ascii_lowercase());
        let views = views.into_iter().flatten();
        views.flat_map(|view| &self.declared.constraints[view])
    }

    /// Returns true if a column with this name may be in a key with `NULLS NOT DISTINCT`.
    pub(crate) fn may_have_equal_nulls(&self, column: &str) -> bool {
        self.lookup
            .with_equal_nulls
            .contains(&column.to_ascii_lowercase())
    }

    /// Returns the columns that the database computes.
    pub(crate) fn generated<'a>(
        &'a self,
        table: &'a Table,
    ) -> impl Iterator<Item = &'a ColumnDefinition> {
        let definitions = self.declared.columns.get(table.own_name());
        (table.generated.iter()).filter_map(move |&position| definitions?.get(position))
    }

    /// Returns the columns that an expression depends on, also through generated columns.
    pub(crate) fn mentioned(&self, table: &Table, expression: &Fragment) -> Vec<usize> {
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
    /// Returns the name for rules and reports. All partitions of a table have the same.
    pub(crate) fn name(&self) -> &str {
        self.names.last().expect("a table has a name")
    }

    pub(crate) fn own_name(&self) -> &str {
        &self.names[0]
    }

    pub(crate) fn column(&self, name: &str) -> Result<usize, Problem> {
        let names = || self.columns.iter().map(|column| column.name.as_str());
        let lower = |name: &str| composed(name).to_lowercase();
        let found = names()
            .position(|known| known == name)
            .or_else(|| names().position(|known| known.eq_ignore_ascii_case(name)))
            .or_else(|| names().position(|known| lower(known) == lower(name)));
        found.ok_or_else(|| Problem::unknown("column", name, names()).at(self.name()))
    }

    /// Returns true for a column `x_id` beside a column `x_type`.
    pub(crate) fn looks_polymorphic(&self, column: usize) -> bool {
        self.columns[column]
            .name
            .strip_suffix("_id")
            .is_some_and(|start| {
                self.columns
                    .iter()
                    .any(|other| other.name.strip_suffix("_type") == Some(start))
            })
    }

    /// Returns a name such as `orders.id`.
    pub(crate) fn label(&self, column: usize) -> String {
        format!("{}.{}", self.name(), self.columns[column].name)
    }
}

impl Problem {
    /// Puts the name of a column before the message, and records the column.
    pub(crate) fn in_column(self, table: &Table, column: usize) -> Self {
        self.at(table.label(column)).about(|origin| {
            (origin.table, origin.columns) = (Some(table.index), vec![column]);
        })
    }
}
