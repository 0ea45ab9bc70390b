//! Tables by the names that a reference can use for them. All partitions of a table count as the first one.

use std::collections::{BTreeSet, HashMap};

use tables::schema::{Schema, Table};

use super::{
    ColumnId,
    conventions::{self, Applied},
    names::{entity, is_named, namespace, short_name, snake, words},
};
use crate::{detect::column_name::has_word, map::Reference};

/// Last words in the names of tables with one row for each setting.
const SETTINGS: &str = "setting option config configuration preference pref parameter param property flag meta metadata";
/// Name of a schema, and a name in it.
type Scoped<'a> = (&'a str, String);

#[derive(Debug)]
pub(super) struct Index<'a> {
    pub(super) schema: &'a Schema,
    /// First partition of each table.
    pub(super) tables: Vec<&'a Table>,
    /// Position of the first partition, for each position.
    firsts: Vec<usize>,
    conventions: Vec<Vec<Applied>>,
    /// Names of the columns of each first partition, in lower case with underscores.
    pub(super) columns: Vec<Vec<String>>,
    /// Words in the name of each first partition, in the singular.
    pub(super) stems: Vec<Vec<String>>,
    /// Tables by their [`entity`].
    exact: HashMap<Scoped<'a>, Vec<&'a Table>>,
    /// Tables by their [`entity`], in all schemas.
    anywhere: HashMap<String, Vec<&'a Table>>,
    /// Tables by the last words of their names: `user` for `auth_user`.
    endings: HashMap<Scoped<'a>, Vec<&'a Table>>,
    /// Parents of the references that start at columns with a name.
    parents: HashMap<Scoped<'a>, BTreeSet<ColumnId>>,
    /// Key that a column alone refers to.
    targets: HashMap<ColumnId, ColumnId>,
    /// Parent tables of each column that has a reference.
    pub(super) declared: HashMap<ColumnId, BTreeSet<usize>>,
    /// Values of types for which the map has a reference, by the column of the key.
    pub(super) declared_types: HashMap<ColumnId, BTreeSet<String>>,
}

impl<'a> Index<'a> {
    pub(super) fn new(schema: &'a Schema, references: &[Reference]) -> Self {
        let mut by_name = HashMap::new();
        let first = |table: &'a Table| *by_name.entry(table.name()).or_insert(table.index);
        let mut index = Self {
            schema,
            tables: Vec::new(),
            firsts: schema.tables.iter().map(first).collect(),
            conventions: vec![Vec::new(); schema.tables.len()],
            columns: vec![Vec::new(); schema.tables.len()],
            stems: vec![Vec::new(); schema.tables.len()],
            exact: HashMap::new(),
            anywhere: HashMap::new(),
            endings: HashMap::new(),
            parents: HashMap::new(),
            targets: HashMap::new(),
            declared: HashMap::new(),
            declared_types: HashMap::new(),
        };
        for table in schema.user_tables() {
            if !table.is_shadow && index.firsts[table.index] == table.index {
                index.add_table(table);
            }
        }
        for reference in references {
            index.add_reference(reference);
        }
        index
    }

    fn add_table(&mut self, table: &'a Table) {
        let (scope, words) = (namespace(table), words(short_name(table)));
        let columns: Vec<String> = table.columns.iter().map(|own| snake(&own.name)).collect();
        self.conventions[table.index] = conventions::of_table(&words.join("_"), &columns);
        self.columns[table.index] = columns;
        self.stems[table.index] = super::purposes::stems(short_name(table));
        self.tables.push(table);
        let name = entity(&words);
        self.anywhere.entry(name.clone()).or_default().push(table);
        self.exact.entry((scope, name)).or_default().push(table);
        for start in 1..words.len() {
            let ending = (scope, entity(&words[start..]));
            self.endings.entry(ending).or_default().push(table);
        }
    }

    fn add_reference(&mut self, reference: &Reference) {
        let (tables, key) = (&self.schema.tables, &reference.parents[0]);
        for (&from, &to) in reference.child.columns.iter().zip(&key.columns) {
            let (Some((child, from)), Some((parent, to))) = (
                self.first_column(&tables[reference.child.table], from),
                self.first_column(&tables[key.table], to),
            ) else {
                continue;
            };
            let id = (child.index, from);
            self.declared.entry(id).or_default().insert(parent.index);
            if reference.is_plain() {
                let name = (namespace(child), snake(&child.columns[from].name));
                if reference.child.columns.len() == 1 {
                    self.parents
                        .entry(name)
                        .or_default()
                        .insert((parent.index, to));
                    self.targets.insert(id, (parent.index, to));
                }
            } else {
                let types = reference.when.iter().map(|(_, value)| value.clone());
                self.declared_types.entry(id).or_default().extend(types);
            }
        }
    }

    pub(super) fn first(&self, table: &Table) -> &'a Table {
        &self.schema.tables[self.firsts[table.index]]
    }

    /// Returns the same column in the first partition, whose order of columns can differ.
    pub(super) fn first_column(&self, table: &Table, column: usize) -> Option<(&'a Table, usize)> {
        let first = self.first(table);
        match first.index == table.index {
            true => Some((first, column)),
            false => Some((first, first.column(&table.columns[column].name).ok()?)),
        }
    }

    pub(super) fn conventions(&self, table: &Table) -> &[Applied] {
        &self.conventions[self.firsts[table.index]]
    }

    /// Returns the position of a column whose name is in lower case with underscores.
    pub(super) fn position(&self, table: &Table, name: &str) -> Option<usize> {
        self.columns[table.index].iter().position(|own| own == name)
    }

    /// Returns the tables that a name means for `from`: those in its schema, or else in `public`, or else anywhere.
    pub(super) fn named(&self, from: &'a Table, entity: &str) -> &[&'a Table] {
        let found = nearest(&self.exact, from, entity).or_else(|| self.anywhere.get(entity));
        found.map_or(&[], Vec::as_slice)
    }

    /// Returns the tables whose longer names end in a name.
    pub(super) fn ending_in(&self, from: &'a Table, entity: &str) -> &[&'a Table] {
        nearest(&self.endings, from, entity).map_or(&[], Vec::as_slice)
    }

    /// Returns the keys that other columns with a name refer to.
    pub(super) fn parents_of(&self, from: &'a Table, column: &str) -> Option<&BTreeSet<ColumnId>> {
        nearest(&self.parents, from, column)
    }

    /// Returns the key that a column refers to, if no other column is part of the reference.
    pub(super) fn target(&self, column: ColumnId) -> Option<ColumnId> {
        self.targets.get(&column).copied()
    }

    /// Returns true for the column `key` of a table such as `settings (key, value)`.
    pub(super) fn names_settings(&self, table: &Table, column: usize) -> bool {
        let Some(name) = self.columns[table.index].get(column) else {
            return false;
        };
        let (start, last) = name.split_at(name.rfind('_').map_or(0, |end| end + 1));
        let has = |value: &str| self.position(table, &[start, value].concat()).is_some();
        let is_key = has_word("key k var", last)
            || (has_word("name setting option code", last) && is_named(table, SETTINGS));
        is_key
            && table.columns[column].domain.is_text()
            && ["value", "val", "v"].into_iter().any(has)
    }
}

fn nearest<'m, 'a, T>(
    map: &'m HashMap<Scoped<'a>, T>,
    from: &'a Table,
    name: &str,
) -> Option<&'m T> {
    let mut scopes = [namespace(from), ""].into_iter();
    scopes.find_map(|scope| map.get(&(scope, name.to_owned())))
}
