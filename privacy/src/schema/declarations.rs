//! Finds columns, constraints, defaults and types in the statements of a schema.

use std::{collections::BTreeMap, ops::Range};

use tables::sql::{Token, TokenKind};

use super::{
    clause::{clause, may_hold_data},
    constraint::{Constraint, ConstraintKind},
    inline::{self, Index, Partitions},
    script::{Cursor, Edit, Script, Statement, span},
};

/// Keywords that begin a constraint of a table.
const TABLE_CONSTRAINTS: [&str; 5] = ["CONSTRAINT", "CHECK", "PRIMARY", "UNIQUE", "FOREIGN"];

/// Declarations by the name of their table or type.
#[derive(Debug, Default)]
pub(crate) struct Declarations {
    pub(crate) columns: BTreeMap<String, Vec<ColumnDefinition>>,
    /// Constraints of tables and of domains, other than the keys in the manifest.
    pub(crate) constraints: BTreeMap<String, Vec<Constraint>>,
    /// Defaults that contain text or a long number.
    pub(crate) defaults: Vec<DefaultValue>,
    /// Labels of enumerated types. A type without a name is called `TABLE.COLUMN`.
    pub(crate) enums: BTreeMap<String, Vec<Token>>,
    /// Base type of each domain, and true if it refuses NULL.
    pub(crate) domains: BTreeMap<String, (String, bool)>,
    /// Type of the bounds of each range and multirange that has their usual order.
    pub(super) ranges: BTreeMap<String, String>,
    /// Columns of the keys with `WITHOUT OVERLAPS`.
    pub(super) temporal_keys: BTreeMap<String, Vec<Vec<String>>>,
    /// Statement that declares each virtual table.
    pub(crate) virtual_tables: BTreeMap<String, Range<usize>>,
    /// Name in SQL of each table that is partitioned by a hash.
    pub(crate) hash_partitioned: BTreeMap<String, String>,
    /// Parents of each table that inherits.
    pub(crate) inherits: BTreeMap<String, Vec<String>>,
    /// Indexes and partitions that are part of the statement of their table.
    pub(crate) indexes: BTreeMap<String, Vec<Index>>,
    pub(crate) partitions: BTreeMap<String, Partitions>,
    is_inline: bool,
    partition_of: BTreeMap<String, String>,
    /// Name of each table of SQLite as it is declared, by its name in lower case.
    spellings: BTreeMap<String, String>,
}

#[derive(Debug)]
pub(crate) struct ColumnDefinition {
    pub(crate) name: String,
    /// Tokens after the name.
    pub(crate) tokens: Vec<Token>,
    pub(crate) span: Range<usize>,
    /// Position of the comma after the definition.
    pub(crate) comma: Option<Range<usize>>,
}

impl ColumnDefinition {
    /// Returns the expression of a generated column.
    pub(crate) fn expression(&self) -> Option<&[Token]> {
        let mut cursor = Cursor(&self.tokens);
        cursor.find("AS");
        cursor.group()
    }
}

#[derive(Debug)]
pub(crate) struct DefaultValue {
    /// Name of a table or a domain.
    pub(crate) owner: String,
    pub(crate) column: Option<String>,
    /// Position of the word `DEFAULT`.
    pub(crate) keyword: Range<usize>,
    pub(crate) span: Range<usize>,
}

impl Declarations {
    pub(super) fn read(script: &Script) -> Self {
        let mut found = Self {
            is_inline: script.syntax.features().has_inline_definitions,
            ..Self::default()
        };
        for statement in &script.statements {
            found.statement(script, statement);
        }
        found
    }

    pub(crate) fn column(&self, table: &str, name: &str) -> Option<&ColumnDefinition> {
        self.columns
            .get(table)?
            .iter()
            .find(|column| column.name == name)
    }

    /// Returns a name, followed by those of the partitioned tables above it.
    pub(crate) fn with_partitioned(&self, name: &str) -> Vec<String> {
        let above = std::iter::successors(Some(name.to_owned()), |name| {
            self.partition_of.get(name).cloned()
        });
        // A hostile schema can have a cycle.
        above.take(self.partition_of.len() + 1).collect()
    }

    /// Returns a name, followed by those of all tables whose constraints it inherits.
    pub(super) fn with_ancestors(&self, name: &str) -> Vec<String> {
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

    fn statement(&mut self, script: &Script, statement: &Statement) -> Option<()> {
        let mut cursor = Cursor(&statement.tokens);
        if cursor.take("CREATE TABLE") || cursor.take("CREATE UNLOGGED TABLE") {
            self.create_table(script, cursor)?;
        } else if cursor.take("ALTER TABLE") {
            self.alter_table(statement, cursor)?;
        } else if cursor.take("CREATE UNIQUE INDEX") || cursor.take("CREATE INDEX") {
            self.index(script, statement, cursor)?;
        } else if cursor.take("CREATE DOMAIN") {
            let name = cursor.name()?;
            cursor.take("AS");
            let base = script.text[span(clause(&mut cursor, &[]))?].to_owned();
            self.clauses(&name, None, cursor);
            self.domains.insert(name, (base, cursor.find("NOT NULL")));
        } else if cursor.take("CREATE TYPE") {
            let name = cursor.name()?;
            if cursor.take("AS RANGE") {
                return self.range(script, name, cursor.group()?);
            }
            cursor.take("AS ENUM").then_some(())?;
            let labels = cursor
                .group()?
                .iter()
                .filter(|token| token.kind == TokenKind::Literal);
            self.enums.insert(name, labels.cloned().collect());
        } else if cursor.take("INSERT") && cursor.find("VALUES") {
            let name = cursor.group()?.get(2)?;
            self.virtual_tables
                .insert(name.text.clone(), statement.span.clone());
        }
        Some(())
    }

    fn range(&mut self, script: &Script, name: String, options: &[Token]) -> Option<()> {
        let option = |start: &str| {
            let mut items = Cursor(options).items().into_iter().map(Cursor);
            items.find_map(|mut item| item.take(start).then_some(item))
        };
        let bound = option("subtype =").filter(|_| option("subtype_opclass").is_none())?;
        let bound = &script.text[span(bound.0)?];
        let multirange = option("multirange_type_name =").and_then(|mut item| item.name());
        for name in multirange.into_iter().chain([name]) {
            self.ranges.insert(name, bound.to_owned());
        }
        Some(())
    }

    fn create_table(&mut self, script: &Script, mut cursor: Cursor<'_>) -> Option<()> {
        let start = cursor.0;
        let table = cursor.name()?;
        let sql_name = &script.text[span(&start[..start.len() - cursor.0.len()])?];
        let body = cursor.group()?;
        if script.syntax.features().ignores_case {
            self.spellings
                .insert(table.to_ascii_lowercase(), table.clone());
        }
        let mut end = 0;
        for item in Cursor(body).items() {
            end += item.len() + 1;
            let (first, rest) = item.split_first()?;
            if self.is_inline
                && let Some(index) = Index::parse(item)
            {
                self.inline_index(&table, index);
                continue;
            }
            if TABLE_CONSTRAINTS.iter().any(|word| first.is(word))
                || (self.is_inline && Cursor(item).take("PERIOD FOR"))
            {
                self.clauses(&table, None, Cursor(item));
                continue;
            }
            self.clauses(&table, Some(&first.text), Cursor(rest));
            let comma = body.get(end - 1).map(|comma| comma.span.clone());
            let definition = ColumnDefinition {
                name: first.text.clone(),
                tokens: rest.to_vec(),
                span: span(item)?,
                comma,
            };
            if let Some(expression) = definition.expression() {
                let name = format!("{table}.{}", first.text);
                self.add(
                    &table,
                    Constraint::of_generated(
                        name,
                        rest,
                        expression,
                        script.syntax.features().is_strict,
                    ),
                );
            }
            if let Some(labels) = inline::labels(rest).filter(|_| self.is_inline) {
                self.enums.insert(format!("{table}.{}", first.text), labels);
            }
            self.columns
                .entry(table.clone())
                .or_default()
                .push(definition);
        }
        if self.is_inline {
            let partitions = Partitions::parse(cursor.0)?;
            if partitions.has_bounds {
                self.add(&table, Constraint::of_partitions(&table, &partitions.key));
            }
            self.partitions.insert(table, partitions);
        } else if cursor.take("INHERITS") {
            let parents = Cursor(cursor.group()?)
                .items()
                .into_iter()
                .filter_map(|item| Cursor(item).name());
            self.inherits.insert(table, parents.collect());
        } else if cursor.take("PARTITION BY HASH") {
            self.hash_partitioned.insert(table, sql_name.to_owned());
        } else if cursor.take("PARTITION BY") {
            cursor.next();
            self.add(&table, Constraint::of_partitions(&table, cursor.group()?));
        }
        Some(())
    }

    /// Reads the checks and the default in the definition of a column, a constraint or a domain.
    fn clauses(
        &mut self,
        owner: &str,
        column: Option<&String>,
        mut cursor: Cursor<'_>,
    ) -> Option<()> {
        let definition = cursor.0;
        let ends: &[&str] = if self.is_inline {
            &inline::CLAUSES
        } else {
            &[]
        };
        while let Some(first) = cursor.0.first() {
            let name = if cursor.take("CONSTRAINT") {
                cursor.name()
            } else {
                None
            };
            if cursor.take("CHECK") {
                let expression = cursor.group()?;
                let number = self.constraints.get(owner).map_or(0, Vec::len) + 1;
                let name = name.unwrap_or_else(|| format!("{owner}_check{number}"));
                let removal = Some(Edit::new(span(expression)?, "1 = 1"));
                // The server does not check existing rows against a constraint that is not valid.
                if !cursor.take("NOT VALID") {
                    self.add(
                        owner,
                        Constraint {
                            name,
                            kind: ConstraintKind::Check,
                            expression: expression.to_vec(),
                            removal,
                        },
                    );
                }
            } else if cursor.take("DEFAULT") {
                let value = clause(&mut cursor, ends);
                if may_hold_data(value)
                    && !(self.is_inline && inline::is_plain_default(definition, value))
                {
                    self.defaults.push(DefaultValue {
                        owner: owner.to_owned(),
                        column: column.cloned(),
                        keyword: first.span.clone(),
                        span: span(value)?,
                    });
                }
            } else if !cursor.take("SET DEFAULT") {
                cursor.skip();
            }
        }
        Some(())
    }

    fn alter_table(&mut self, statement: &Statement, mut cursor: Cursor<'_>) -> Option<()> {
        cursor.take("ONLY");
        let table = cursor.name()?;
        if cursor.take("ATTACH PARTITION") {
            self.partition_of.insert(cursor.name()?, table);
        } else if cursor.take("ALTER COLUMN") {
            let column = cursor.name().filter(|_| cursor.take("SET"))?;
            self.clauses(&table, Some(&column), cursor);
        } else if cursor.take("ADD") {
            self.clauses(&table, None, cursor);
            cursor.take("CONSTRAINT");
            let name = cursor.name()?;
            if cursor.take("PRIMARY KEY") || cursor.take("UNIQUE") {
                cursor.take("NULLS NOT DISTINCT");
                let key = cursor
                    .group()
                    .filter(|key| Cursor(key).find("WITHOUT OVERLAPS"))?;
                let columns = Cursor(key)
                    .items()
                    .into_iter()
                    .filter_map(|item| Cursor(item).name());
                self.temporal_keys
                    .entry(table)
                    .or_default()
                    .push(columns.collect());
                return Some(());
            }
            let (kind, expression) = match cursor.take("FOREIGN KEY") {
                true => (
                    ConstraintKind::FullMatch,
                    cursor
                        .group()
                        .filter(|columns| columns.len() > 1 && cursor.find("MATCH FULL"))?,
                ),
                false => (
                    cursor
                        .take("EXCLUDE")
                        .then_some(ConstraintKind::Exclusion)?,
                    cursor.0,
                ),
            };
            let removal = Some(Edit::remove(statement.span.clone()));
            self.add(
                &table,
                Constraint {
                    name,
                    kind,
                    expression: expression.to_vec(),
                    removal,
                },
            );
        }
        Some(())
    }

    fn index(
        &mut self,
        script: &Script,
        statement: &Statement,
        mut cursor: Cursor<'_>,
    ) -> Option<()> {
        let name = cursor.name().filter(|_| cursor.take("ON"))?;
        cursor.take("ONLY");
        let mut table = cursor.name()?;
        if script.syntax.features().ignores_case {
            table.clone_from(self.spellings.get(&table.to_ascii_lowercase())?);
        }
        if cursor.take("USING") {
            cursor.next();
        }
        let key = cursor.group()?;
        cursor.find("WHERE");
        let parts = Cursor(key).items().into_iter();
        let computed =
            parts.filter(|part| part.iter().any(|token| token.kind == TokenKind::Symbol));
        let unique = statement
            .starts_with("CREATE UNIQUE")
            .then_some([key, cursor.0]);
        for constraint in Constraint::of_index(&name, &statement.span, computed, unique) {
            self.add(&table, constraint);
        }
        Some(())
    }

    fn inline_index(&mut self, table: &str, index: Index) {
        // The manifest has the keys without expressions.
        let unique =
            (index.is_unique && index.columns().is_none()).then_some([&index.parts[..], &[]]);
        for constraint in
            Constraint::of_index(&index.name, &index.span, index.expressions(), unique)
        {
            self.add(table, constraint);
        }
        self.indexes
            .entry(table.to_owned())
            .or_default()
            .push(index);
    }

    fn add(&mut self, owner: &str, constraint: Constraint) {
        self.constraints
            .entry(owner.to_owned())
            .or_default()
            .push(constraint);
    }
}
