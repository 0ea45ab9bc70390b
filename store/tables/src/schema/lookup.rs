//! Finds tables and columns by the names that users write. Without its indexes, each of thousands of tables would search all others.

use std::collections::{HashMap, HashSet};

use unicode_normalization::UnicodeNormalization;

use super::{Constraint, Object, Schema, Statement, Table};
use crate::pattern::TablePattern;

#[derive(Debug, Default)]
pub(super) struct Lookup {
    /// Positions of the tables of the user, by each of their names, as the engine folds it.
    pub(super) tables: HashMap<String, Vec<usize>>,
    /// Materialised views with constraints, by each name that they mention, in lower case.
    pub(super) views: HashMap<String, Vec<String>>,
    /// Names in the statements with `NULLS NOT DISTINCT`, in lower case.
    pub(super) with_equal_nulls: HashSet<String>,
}

/// Error for a name that a user has written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}")]
pub struct UnknownName {
    pub what: String,
    pub hint: String,
}

impl UnknownName {
    /// Describes a name that does not exist, and proposes the most similar one.
    pub fn among<'a>(kind: &str, name: &str, known: impl Iterator<Item = &'a str>) -> Self {
        let hint = match known.min_by_key(|known| strsim::damerau_levenshtein(name, known)) {
            Some(nearest) => format!("the nearest name to {name:?} is {nearest:?}"),
            None => format!("remove {name:?}"),
        };
        Self::new(format!("there is no {kind} {name:?}"), &hint)
    }

    fn new(what: String, hint: &str) -> Self {
        Self {
            what,
            hint: hint.to_owned(),
        }
    }
}

impl Schema {
    /// Returns the table with a name, or all its partitions.
    pub fn find(&self, name: &str) -> Result<Vec<&Table>, UnknownName> {
        let found = self.named(name);
        match found.is_empty() {
            true => Err(UnknownName::among(
                "table",
                name,
                self.user_tables().map(Table::name),
            )),
            false => Ok(found),
        }
    }

    /// Returns the same tables as [`Schema::find`], or none. It does not search all tables for a similar name.
    pub fn named(&self, name: &str) -> Vec<&Table> {
        let name = match self.syntax.features().has_schemas {
            true => name.strip_prefix("public.").unwrap_or(name),
            false => name,
        };
        let positions = self.lookup.tables.get(&self.syntax.fold_name(name));
        let positions = positions.into_iter().flatten();
        positions.map(|&position| &self.tables[position]).collect()
    }

    /// Returns the table with a name or, if there is none, those that match it as a pattern.
    pub fn matching(&self, text: &str) -> Vec<&Table> {
        let named = self.named(text);
        if !named.is_empty() {
            return named;
        }
        let pattern = text.strip_prefix("public.").unwrap_or(text);
        // To compile a pattern takes far longer than to compare names.
        if !pattern.contains(['*', '?', '[', '{', '\\']) {
            let is_same = |name: &String| name.eq_ignore_ascii_case(pattern);
            let tables = self.user_tables();
            return tables.filter(|own| own.names.iter().any(is_same)).collect();
        }
        let Ok(pattern) = pattern.parse::<TablePattern>() else {
            return named;
        };
        let is_match = |table: &&Table| pattern.matches(&table.names);
        self.user_tables().filter(is_match).collect()
    }

    /// Returns the columns with a name such as `orders.id` or `*.orders.id`, or none.
    pub fn columns_named(&self, name: &str) -> Vec<(&Table, usize)> {
        let (table, column) = name.rsplit_once('.').unwrap_or_default();
        let tables = self.matching(table).into_iter();
        tables
            .filter_map(|table| Some((table, table.column(column).ok()?)))
            .collect()
    }

    /// Returns the column with a name such as `orders.id`, in each partition.
    pub fn find_column(&self, name: &str) -> Result<Vec<(&Table, usize)>, UnknownName> {
        let malformed = || {
            UnknownName::new(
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

    /// Returns the unique indexes of the materialised views that read a table. Their columns usually have the same names.
    pub fn indexes_of_views<'a>(
        &'a self,
        table: &Table,
    ) -> impl Iterator<Item = &'a Constraint> + use<'a> {
        let name = table.name().rsplit('.').next().unwrap_or_default();
        let views = self.lookup.views.get(&name.to_ascii_lowercase());
        let views = views.into_iter().flatten();
        views.flat_map(|view| &self.constraints[view])
    }

    /// Returns true if a column with this name may be in a key with `NULLS NOT DISTINCT`.
    pub fn may_have_equal_nulls(&self, column: &str) -> bool {
        self.lookup
            .with_equal_nulls
            .contains(&column.to_ascii_lowercase())
    }
}

impl Table {
    pub fn column(&self, name: &str) -> Result<usize, UnknownName> {
        let names = || self.columns.iter().map(|column| column.name.as_str());
        let lower = |name: &str| {
            if name.is_ascii() {
                name.to_lowercase()
            } else {
                String::from_iter(name.nfc()).to_lowercase()
            }
        };
        let found = names()
            .position(|known| known == name)
            .or_else(|| names().position(|known| known.eq_ignore_ascii_case(name)))
            .or_else(|| names().position(|known| lower(known) == lower(name)));
        found.ok_or_else(|| {
            let unknown = UnknownName::among("column", name, names());
            UnknownName {
                what: format!("{}: {unknown}", self.name()),
                ..unknown
            }
        })
    }
}

impl Lookup {
    pub(super) fn new(schema: &Schema) -> Self {
        let mut lookup = Self::default();
        for table in schema.user_tables() {
            for name in &table.names {
                let key = schema.syntax.fold_name(name);
                let positions = lookup.tables.entry(key).or_default();
                if positions.last() != Some(&table.index) {
                    positions.push(table.index);
                }
            }
        }
        for statement in schema.statements() {
            lookup.add_statement(schema, statement);
        }
        lookup
    }

    fn add_statement(&mut self, schema: &Schema, statement: &Statement) {
        if let Some(view) = statement.created(Object::MaterializedView)
            && schema.constraints.contains_key(&view)
        {
            for name in statement.names() {
                self.views.entry(name).or_default().push(view.clone());
            }
        }
        if statement.has_equal_nulls() {
            self.with_equal_nulls.extend(statement.names());
        }
    }
}
