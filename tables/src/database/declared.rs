//! Reads keys and properties of columns from the SQL of a schema, because manifests of snapshot format 1 lack them.
//!
//! Selecting and masking rows must follow the foreign keys: otherwise, a copy would contain rows of other tenants.

use std::collections::HashMap;

use protocol::manifest::{Column, ForeignKey, TableKeys};

use super::Description;
use crate::{
    rows::RowSyntax,
    sql::{Change, ClauseKind, Cursor, Definition, Element, Name, Reference, TokenKind, span},
};

/// Maximum number of tables from which a table inherits. A hostile schema can have a cycle.
const ANCESTORS_MAX: usize = 64;

impl Description {
    /// Adds what the SQL declares to the tables, if the manifest has only the names and types of their columns. This is so in
    /// format 1, and in copies of such snapshots.
    pub fn complete_from_sql(&mut self) {
        let is_described = |column: &Column| column.required || column.default.is_some();
        if (self.tables.iter()).any(|t| !t.keys.is_empty() || t.columns.iter().any(is_described)) {
            return;
        }
        let mut schema = DeclaredSchema {
            syntax: self.syntax,
            tables: HashMap::new(),
            enums: HashMap::new(),
        };
        for script in [&self.before, &self.after] {
            // Those who need the statements report a malformed script.
            for span in self.syntax.statements(script).unwrap_or_default() {
                let mut tokens = self.syntax.tokens(script, span);
                tokens.retain(|token| token.kind != TokenKind::Comment);
                schema.add(script, self.syntax.parse(&tokens));
            }
        }
        for table in &mut self.tables {
            schema.complete(&table.name, &mut table.columns, &mut table.keys);
        }
    }
}

/// Tables and enumerated types, by [`DeclaredSchema::key`] of their names.
struct DeclaredSchema {
    syntax: RowSyntax,
    tables: HashMap<String, DeclaredTable>,
    enums: HashMap<String, Vec<String>>,
}

#[derive(Default)]
struct DeclaredTable {
    columns: Vec<Column>,
    keys: TableKeys,
    /// Tables from which it inherits columns, or of which it is a partition.
    parents: Vec<String>,
    /// A partition also has the foreign keys of its parent.
    is_partition: bool,
}

impl DeclaredTable {
    fn add(&mut self, syntax: RowSyntax, script: &str, element: Element<'_>) {
        let mut column = Column::default();
        for clause in element.clauses() {
            match clause.kind {
                ClauseKind::NotNull => column.required = true,
                ClauseKind::Default(value) => column.default = Some(script[span(value)].to_owned()),
                ClauseKind::Primary(key) => self.keys.primary = key.columns().unwrap_or_default(),
                ClauseKind::Unique(key) => self.keys.unique.extend(key.columns()),
                ClauseKind::Foreign(reference) => {
                    self.keys.foreign.extend(foreign_key(syntax, reference))
                }
                _ => {}
            }
        }
        self.columns.extend(element.column().map(|name| Column {
            name: name.to_owned(),
            ..column
        }));
    }

    /// Returns the column with a name. Adds it if the table only inherits it.
    fn column(&mut self, name: &str) -> &mut Column {
        let known = self.columns.iter().position(|column| column.name == name);
        let position = known.unwrap_or_else(|| {
            self.columns.push(Column {
                name: name.to_owned(),
                ..Column::default()
            });
            self.columns.len() - 1
        });
        &mut self.columns[position]
    }
}

impl DeclaredSchema {
    fn add(&mut self, script: &str, definition: Definition<'_>) -> Option<()> {
        let syntax = self.syntax;
        match definition {
            Definition::Table(declared) => {
                let parents = declared
                    .parents()
                    .into_iter()
                    .map(|name| syntax.full_name(name));
                let mut table = DeclaredTable {
                    parents: parents.collect(),
                    ..DeclaredTable::default()
                };
                for element in declared.elements()? {
                    table.add(syntax, script, element);
                }
                self.tables
                    .insert(self.key(&syntax.full_name(declared.name)), table);
            }
            Definition::Change { table, change } => self.change(script, table, change)?,
            Definition::Index(index) if index.is_unique && index.condition.is_none() => self
                .table(index.table)?
                .keys
                .unique
                .extend(index.key.columns()),
            Definition::Enum { name, labels } => {
                let labels = labels.iter().map(|label| label.text.clone()).collect();
                self.enums.insert(syntax.full_name(name), labels);
            }
            _ => {}
        }
        Some(())
    }

    fn change(&mut self, script: &str, name: Name<'_>, change: Change<'_>) -> Option<()> {
        let syntax = self.syntax;
        match change {
            Change::Add(element) => self.table(name)?.add(syntax, script, element),
            Change::Attach { partition, .. } => {
                let partition = self.table(partition)?;
                partition.parents = vec![syntax.full_name(name)];
                partition.is_partition = true;
            }
            Change::SetDefault { column, value } => {
                self.table(name)?.column(column).default = Some(script[span(value)].to_owned())
            }
            Change::SetNotNull { column } => self.table(name)?.column(column).required = true,
            Change::AddIdentity {
                column, is_always, ..
            } => {
                let when = if is_always { "always" } else { "by default" };
                self.table(name)?.column(column).identity = Some(when.to_owned());
            }
        }
        Some(())
    }

    fn table(&mut self, name: Name<'_>) -> Option<&mut DeclaredTable> {
        let key = self.key(&self.syntax.full_name(name));
        self.tables.get_mut(&key)
    }

    /// Returns a text that is equal for all spellings of a name.
    fn key(&self, name: &str) -> String {
        self.syntax.fold_name(name)
    }

    fn complete(&self, name: &str, columns: &mut [Column], keys: &mut TableKeys) {
        let mut family = Vec::from_iter(self.tables.get(&self.key(name)));
        let mut next = 0;
        while let Some(&table) = family.get(next).filter(|_| next < ANCESTORS_MAX) {
            family.extend(
                table
                    .parents
                    .iter()
                    .filter_map(|parent| self.tables.get(parent)),
            );
            next += 1;
        }
        let Some((own, ancestors)) = family.split_first() else {
            return;
        };
        for column in &mut *columns {
            let (key, tokens) = (self.key(&column.name), &column.native_type);
            let tokens = self.syntax.tokens(tokens, 0..tokens.len());
            let mut of_type = Cursor(&tokens);
            let type_name = Name::read(&mut of_type).filter(|_| of_type.0.is_empty());
            let labels = type_name.and_then(|name| self.enums.get(&self.syntax.full_name(name)));
            column.labels = labels.cloned().unwrap_or_default();
            let all = family.iter().flat_map(|table| &table.columns);
            for declared in all.filter(|declared| self.key(&declared.name) == key) {
                column.required |= declared.required;
                column.default = column.default.take().or(declared.default.clone());
                column.identity = column.identity.take().or(declared.identity.clone());
            }
        }
        keys.clone_from(&own.keys);
        for parent in ancestors.iter().filter(|_| own.is_partition) {
            keys.foreign.extend(parent.keys.foreign.iter().cloned());
        }
        let foreign = keys.foreign.iter_mut().map(|key| &mut key.columns);
        let lists = keys.unique.iter_mut().chain(foreign);
        for name in lists.chain([&mut keys.primary]).flatten() {
            let key = self.key(name);
            if let Some(column) = columns.iter().find(|column| self.key(&column.name) == key) {
                name.clone_from(&column.name);
            }
        }
    }
}

fn foreign_key(syntax: RowSyntax, reference: Reference<'_>) -> Option<ForeignKey> {
    Some(ForeignKey {
        columns: reference.key.columns()?,
        table: syntax.full_name(reference.table),
        references: reference
            .target
            .and_then(|key| key.columns())
            .unwrap_or_default(),
    })
}
