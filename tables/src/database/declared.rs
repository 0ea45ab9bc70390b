//! Reads keys and properties of columns from the SQL of a schema, because manifests of snapshot format 1 lack them.
//!
//! Selecting and masking rows must follow the foreign keys: otherwise, a copy would contain rows of other tenants.

use std::collections::HashMap;

use protocol::manifest::{Column, ForeignKey, TableKeys};

use super::Description;
use crate::{
    rows::RowSyntax,
    sql::{self, Cursor, Token, TokenKind},
};

/// Words that end the expression after `DEFAULT`.
const CLAUSES: [&str; 9] = [
    "CONSTRAINT",
    "NOT NULL",
    "PRIMARY",
    "UNIQUE",
    "CHECK",
    "REFERENCES",
    "COLLATE",
    "GENERATED",
    "AS",
];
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
                schema.statement(script, Cursor(&tokens));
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

impl DeclaredSchema {
    fn statement(&mut self, script: &str, mut cursor: Cursor<'_>) -> Option<()> {
        if cursor.take("CREATE TABLE") || cursor.take("CREATE UNLOGGED TABLE") {
            cursor.take("IF NOT EXISTS");
            let (name, mut table) = (self.name(&mut cursor)?, DeclaredTable::default());
            for item in Cursor(cursor.group()?).items() {
                self.item(script, &mut table, Cursor(item));
            }
            if cursor.take("INHERITS") {
                let parents = Cursor(cursor.group()?).items().into_iter();
                (table.parents).extend(parents.filter_map(|item| self.name(&mut Cursor(item))));
            }
            self.tables.insert(self.key(&name), table);
        } else if cursor.take("ALTER TABLE") {
            cursor.take("ONLY");
            let name = self.name(&mut cursor)?;
            if cursor.take("ATTACH PARTITION") {
                let key = self.key(&self.name(&mut cursor)?);
                let partition = self.tables.get_mut(&key)?;
                (partition.parents, partition.is_partition) = (vec![name], true);
            } else {
                let (key, mut table) = self.tables.remove_entry(&self.key(&name))?;
                self.alter(script, &mut table, cursor);
                self.tables.insert(key, table);
            }
        } else if cursor.take("CREATE UNIQUE INDEX") && cursor.find("ON") {
            cursor.take("ONLY");
            let key = self.key(&self.name(&mut cursor)?);
            if cursor.take("USING") {
                cursor.next();
            }
            let columns = names(&mut cursor).filter(|_| !cursor.find("WHERE"))?;
            self.tables.get_mut(&key)?.keys.unique.push(columns);
        } else if cursor.take("CREATE TYPE") {
            let name = self.name(&mut cursor).filter(|_| cursor.take("AS ENUM"))?;
            let labels = cursor.group()?.iter();
            let labels = labels.filter(|token| token.kind == TokenKind::Literal);
            (self.enums).insert(name, labels.map(|label| label.text.clone()).collect());
        }
        Some(())
    }

    fn alter(&self, script: &str, table: &mut DeclaredTable, mut cursor: Cursor<'_>) -> Option<()> {
        if cursor.take("ADD") {
            return self.item(script, table, cursor);
        }
        let name = cursor.take("ALTER COLUMN").then(|| cursor.next())??;
        let known = table.columns.iter().position(|c| c.name == name.text);
        let mut column = known.map_or_else(|| named(name), |at| table.columns.remove(at));
        self.clauses(script, &mut table.keys, &mut column, cursor);
        table.columns.push(column);
        Some(())
    }

    /// Reads the definition of a column, or constraints of a table.
    fn item(&self, script: &str, table: &mut DeclaredTable, mut cursor: Cursor<'_>) -> Option<()> {
        let first = cursor.0.first()?;
        let starts = ["CONSTRAINT", "PRIMARY", "UNIQUE", "FOREIGN", "CHECK"];
        if !starts.iter().any(|word| first.is(word)) {
            let mut column = named(cursor.next()?);
            self.clauses(script, &mut table.keys, &mut column, cursor);
            table.columns.push(column);
            return Some(());
        }
        // SQLite needs no comma between constraints.
        while !cursor.0.is_empty() {
            if cursor.take("PRIMARY KEY") {
                table.keys.primary = names(&mut cursor)?;
            } else if cursor.take("UNIQUE") {
                cursor.take("NULLS NOT DISTINCT");
                table.keys.unique.extend(names(&mut cursor));
            } else if cursor.take("FOREIGN KEY") {
                let columns = names(&mut cursor).filter(|_| cursor.take("REFERENCES"))?;
                table
                    .keys
                    .foreign
                    .push(self.reference(columns, &mut cursor)?);
            } else {
                cursor.skip();
            }
        }
        Some(())
    }

    /// Reads the clauses in the definition of a column.
    fn clauses(
        &self,
        script: &str,
        keys: &mut TableKeys,
        column: &mut Column,
        mut cursor: Cursor<'_>,
    ) {
        let own = vec![column.name.clone()];
        while !cursor.0.is_empty() {
            if cursor.take("NOT NULL") {
                column.required = true;
            } else if cursor.take("PRIMARY KEY") {
                keys.primary.clone_from(&own);
            } else if cursor.take("UNIQUE") {
                keys.unique.push(own.clone());
            } else if cursor.take("REFERENCES") {
                keys.foreign
                    .extend(self.reference(own.clone(), &mut cursor));
            } else if cursor.take("GENERATED ALWAYS AS IDENTITY") {
                column.identity = Some("always".to_owned());
            } else if cursor.take("GENERATED BY DEFAULT AS IDENTITY") {
                column.identity = Some("by default".to_owned());
            } else if cursor.take("ON DELETE SET") || cursor.take("ON UPDATE SET") {
                cursor.next();
            } else if cursor.take("DEFAULT") {
                column.default = expression(script, &mut cursor);
            } else {
                cursor.skip();
            }
        }
    }

    fn reference(&self, columns: Vec<String>, cursor: &mut Cursor<'_>) -> Option<ForeignKey> {
        Some(ForeignKey {
            columns,
            table: self.name(cursor)?,
            references: names(cursor).unwrap_or_default(),
        })
    }

    /// Reads the name of a table or a type, and returns it as a manifest writes it.
    fn name(&self, cursor: &mut Cursor<'_>) -> Option<String> {
        let first = cursor.next()?.text.clone();
        if !cursor.take(".") {
            return Some(first);
        }
        Some(self.syntax.table_name(first, cursor.next()?.text.clone()))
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
            let type_name = self.name(&mut of_type).filter(|_| of_type.0.is_empty());
            let labels = type_name.and_then(|name| self.enums.get(&name));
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

fn named(name: &Token) -> Column {
    Column {
        name: name.text.clone(),
        ..Column::default()
    }
}

/// Reads names of columns in parentheses. Returns `None` if an expression is among them.
fn names(cursor: &mut Cursor<'_>) -> Option<Vec<String>> {
    let name = |item: &[Token]| match item {
        [word, column] if word.text == "PERIOD" && !column.is("ASC") && !column.is("DESC") => {
            Some(column.text.clone())
        }
        [first, rest @ ..] if first.kind != TokenKind::Symbol => {
            // A collation, a class of operators or an order can follow.
            let is_option = |token: &Token| token.kind != TokenKind::Symbol || token.is(".");
            rest.iter().all(is_option).then(|| first.text.clone())
        }
        _ => None,
    };
    Cursor(cursor.group()?)
        .items()
        .into_iter()
        .map(name)
        .collect()
}

/// Reads the text of a default value.
fn expression(script: &str, cursor: &mut Cursor<'_>) -> Option<String> {
    let start = cursor.0.first()?.span.start;
    let mut end = cursor.skip().last()?.span.end;
    let has_ended = |cursor: &Cursor<'_>| {
        let mut ends = CLAUSES.iter().chain(&[";"]);
        cursor.0.is_empty() || ends.any(|words| { *cursor }.take(words))
    };
    while !has_ended(cursor) {
        end = cursor.skip().last()?.span.end;
    }
    Some(script[start..end].to_owned())
}
