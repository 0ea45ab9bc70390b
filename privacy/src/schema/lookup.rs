//! Indexes of a schema. Without them, each of thousands of tables would search all others.

use std::collections::{HashMap, HashSet};

use tables::schema::{Object, Statement};

use super::Schema;

#[derive(Debug, Default)]
pub(super) struct Lookup {
    /// Positions of the tables of the user, by each of their names, as the engine folds it.
    pub(super) tables: HashMap<String, Vec<usize>>,
    /// Materialised views with constraints, by each name that they mention, in lower case.
    pub(super) views: HashMap<String, Vec<String>>,
    /// Names in the statements with `NULLS NOT DISTINCT`, in lower case.
    pub(super) with_equal_nulls: HashSet<String>,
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
        for statement in schema.declared.statements() {
            lookup.add_statement(schema, statement);
        }
        lookup
    }

    fn add_statement(&mut self, schema: &Schema, statement: &Statement) {
        if let Some(view) = statement.created(Object::MaterializedView)
            && schema.declared.constraints.contains_key(&view)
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

/// Returns for each of `count` tables the positions of the items that concern it. Each item lists its tables.
pub(crate) fn by_table(
    count: usize,
    items: impl Iterator<Item = impl IntoIterator<Item = usize>>,
) -> Vec<Vec<usize>> {
    let mut positions = vec![Vec::new(); count];
    for (position, tables) in items.enumerate() {
        for table in tables {
            if positions[table].last() != Some(&position) {
                positions[table].push(position);
            }
        }
    }
    positions
}
