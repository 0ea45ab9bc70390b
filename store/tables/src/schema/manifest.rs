//! Derives from the SQL what a manifest says about a table. Those of snapshot format 1 lack the keys and the properties of columns.
//!
//! Selecting and masking rows must follow the foreign keys: otherwise, a copy would contain rows of other tenants.

use std::collections::HashMap;

use protocol::manifest::{Column, ForeignKey, TableKeys};

use super::{Edit, Schema};
use crate::{
    database::Description,
    rows::{RowSyntax, TableDescription},
    sql::{Change, ClauseKind, Definition, Element, Name, Reference, span},
};

/// Own declarations of each table, by its folded name. A column appears again for each statement that changes it.
type Declared = HashMap<String, TableDescription>;

impl Description {
    /// Adds what the SQL declares to the tables, if the manifest has only the names and types of their columns. This is so in
    /// format 1, and in copies of such snapshots.
    pub fn complete_from_sql(&mut self) {
        let is_described = |column: &Column| column.required || column.default.is_some();
        if self
            .tables
            .iter()
            .any(|table| !table.keys.is_empty() || table.columns.iter().any(is_described))
        {
            return;
        }
        // Those who need the statements report a malformed script.
        let Ok(schema) = Schema::parse(self) else {
            return;
        };
        let mut declared = Declared::new();
        for definition in schema.definitions() {
            schema.declare(&mut declared, definition);
        }
        for table in &mut self.tables {
            schema.complete(&declared, table);
        }
    }
}

impl Schema {
    /// Returns the tables that have rows of their own, as a manifest of format 1 describes them.
    pub(crate) fn bare_tables(&self) -> Vec<TableDescription> {
        let describe = |definition| {
            let Definition::Table(declared) = definition else {
                return None;
            };
            let is_partitioned = declared.options.iter().any(|token| token.is("PARTITION"));
            if is_partitioned && !self.syntax.features().has_inline_definitions {
                return None;
            }
            let mut table = self.without_columns(declared.name);
            for element in declared.elements()? {
                let column = self.read_element(element, &mut TableKeys::default());
                table.columns.extend(column.map(|column| Column {
                    required: false,
                    default: None,
                    ..column
                }));
            }
            table
                .columns
                .sort_by_key(|column| column.generated.is_some());
            Some(table)
        };
        self.definitions().filter_map(describe).collect()
    }

    pub(super) fn definitions(&self) -> impl Iterator<Item = Definition<'_>> {
        self.statements()
            .iter()
            .map(|statement| self.syntax.parse(statement.tokens()))
    }

    fn without_columns(&self, name: Name<'_>) -> TableDescription {
        TableDescription {
            name: self.syntax.full_name(name),
            columns: Vec::new(),
            keys: TableKeys::default(),
        }
    }

    fn declare(&self, declared: &mut Declared, definition: Definition<'_>) -> Option<()> {
        let key = |name: Name<'_>| self.syntax.fold_name(&name.plain());
        match definition {
            Definition::Table(new) => {
                let mut table = self.without_columns(new.name);
                for element in new.elements()? {
                    table
                        .columns
                        .extend(self.read_element(element, &mut table.keys));
                }
                declared.insert(key(new.name), table);
            }
            Definition::Change { table, change } => {
                let table = declared.get_mut(&key(table))?;
                table
                    .columns
                    .extend(self.read_change(change, &mut table.keys));
            }
            Definition::Index(index) if index.is_unique && index.condition.is_none() => {
                declared
                    .get_mut(&key(index.table))?
                    .keys
                    .unique
                    .extend(index.key.columns());
            }
            _ => {}
        }
        Some(())
    }

    /// Adds the keys of an element, and returns its column.
    fn read_element(&self, element: Element<'_>, keys: &mut TableKeys) -> Option<Column> {
        let text = |tokens| self.script.text[span(tokens)].to_owned();
        let mut column = Column::default();
        for clause in element.clauses() {
            match clause.kind {
                ClauseKind::NotNull => column.required = true,
                ClauseKind::Default(value) => column.default = Some(text(value)),
                ClauseKind::Generated(value) => column.generated = Some(text(value)),
                ClauseKind::Primary(key) => keys.primary = key.columns().unwrap_or_default(),
                ClauseKind::Unique(key) => keys.unique.extend(key.columns()),
                ClauseKind::Foreign(reference) => {
                    keys.foreign.extend(foreign_key(self.syntax, reference))
                }
                _ => {}
            }
        }
        Some(Column {
            name: element.column()?.to_owned(),
            native_type: text(element.declared_type()),
            ..column
        })
    }

    /// Adds the keys of a change, and returns a column with only the changed property.
    fn read_change(&self, change: Change<'_>, keys: &mut TableKeys) -> Option<Column> {
        let named = |name: &str| Column {
            name: name.to_owned(),
            ..Column::default()
        };
        match change {
            Change::Add(element) => self.read_element(element, keys),
            Change::Attach { .. } => None,
            Change::SetDefault { column, value } => Some(Column {
                default: Some(self.script.text[span(value)].to_owned()),
                ..named(column)
            }),
            Change::SetNotNull { column } => Some(Column {
                required: true,
                ..named(column)
            }),
            Change::AddIdentity {
                column, is_always, ..
            } => Some(Column {
                identity: Some(if is_always { "always" } else { "by default" }.to_owned()),
                ..named(column)
            }),
        }
    }

    fn complete(&self, declared: &Declared, table: &mut TableDescription) {
        let name = self.syntax.fold_name(&self.syntax.plain_name(&table.name));
        let Some(own) = declared.get(&name) else {
            return;
        };
        let family = self.with_ancestors(&name);
        for column in &mut table.columns {
            let is_named = column.native_type.contains('.') && !column.native_type.ends_with(']');
            let labels = self
                .enums
                .get(&self.syntax.plain_name(&column.native_type))
                .filter(|_| is_named);
            column.labels = labels
                .into_iter()
                .flatten()
                .map(|label| label.text.clone())
                .collect();
            let all = family
                .iter()
                .filter_map(|name| declared.get(name))
                .flat_map(|table| table.columns.iter().rev());
            for same in all.filter(|other| self.syntax.is_same_name(&other.name, &column.name)) {
                column.required |= same.required;
                column.default = column.default.take().or(same.default.clone());
                column.identity = column.identity.take().or(same.identity.clone());
            }
        }
        let keys = &mut table.keys;
        keys.clone_from(&own.keys);
        for parent in self.with_partitioned(&name)[1..]
            .iter()
            .filter_map(|name| declared.get(name))
        {
            keys.foreign.extend(parent.keys.foreign.iter().cloned());
        }
        let foreign = keys.foreign.iter_mut().map(|key| &mut key.columns);
        for name in keys
            .unique
            .iter_mut()
            .chain(foreign)
            .chain([&mut keys.primary])
            .flatten()
        {
            if let Some(column) = table
                .columns
                .iter()
                .find(|column| self.syntax.is_same_name(&column.name, name))
            {
                name.clone_from(&column.name);
            }
        }
    }
}

impl Schema {
    /// Returns the edits that remove the foreign keys from and to generated columns, where they have statements of their own.
    /// Rows lack these values, so a selection cannot be sure to have the parents.
    #[must_use]
    pub fn drop_generated_keys(&self) -> Vec<Edit> {
        let has_generated = |table: &str, columns: &[String]| {
            let mut found = columns.iter().filter_map(|name| self.column(table, name));
            found.any(|column| column.expression.is_some())
        };
        self.drop_statements(|statement| {
            if !statement.is_change() {
                return false;
            }
            let Definition::Change {
                table,
                change: Change::Add(element),
            } = self.syntax.parse(statement.tokens())
            else {
                return false;
            };
            let key = element.clauses().find_map(|clause| match clause.kind {
                ClauseKind::Foreign(reference) => foreign_key(self.syntax, reference),
                _ => None,
            });
            key.is_some_and(|key| {
                has_generated(&table.plain(), &key.columns)
                    || has_generated(&self.syntax.plain_name(&key.table), &key.references)
            })
        })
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
