//! Turns the declarations of a source into a neutral schema.

use std::collections::BTreeSet;

use snapshot::source::SourceError;

use super::{
    Blueprint, Check, Column, ForeignKey, Formula, Index, IndexTerm, Key, LeftOut, Part, Table,
    draft::{Constraint, Draft, DraftColumn, DraftTable, Role, Rule, Term, quoted},
    neutral::{SourceDialect, parse},
};
use crate::{
    database::Description,
    expression::{Constant, Expression, Function},
};

const NO_COLLATION: &str = "the target compares these texts by its own rules";

impl Draft {
    /// Resolves all names, and parses all expressions. Each table of the description must have passed [`Draft::complete`].
    pub fn assemble(
        mut self,
        dialect: &dyn SourceDialect,
        description: &Description,
    ) -> Result<Blueprint, SourceError> {
        let mut schema = Blueprint {
            left_out: std::mem::take(&mut self.left_out),
            ..Blueprint::default()
        };
        let (mut indexes, mut references) = (Vec::new(), Vec::new());
        for declared in &self.tables {
            indexes.push((declared.role == Role::Table).then_some(schema.tables.len()));
            if declared.role == Role::Table {
                let (table, left_out) = Assembly::run(dialect, declared);
                let of_table = |object: LeftOut| object.of(&declared.name.full);
                schema.left_out.extend(left_out.into_iter().map(of_table));
                references.extend(
                    declared
                        .constraints
                        .iter()
                        .map(|c| (schema.tables.len(), c)),
                );
                schema.tables.push(table);
            }
        }
        for (table, constraint) in references {
            match self.foreign_key(&schema, &indexes, table, constraint) {
                Ok(key) => schema.tables[table].foreign.extend(key),
                Err(reason) => {
                    let name = &schema.tables[table].source_name;
                    schema.left_out.push(constraint.left_out(reason).of(name));
                }
            }
        }
        for stream in 0..description.tables.len() {
            self.add_rows(&mut schema, &indexes, description, stream)?;
        }
        let namespaces = BTreeSet::from_iter(schema.tables.iter().map(|table| &table.namespace));
        schema.has_namespaces = namespaces.len() > 1;
        Ok(schema)
    }

    /// Returns `None` for a constraint of another kind, or the reason why the key cannot be followed.
    fn foreign_key(
        &self,
        schema: &Blueprint,
        indexes: &[Option<usize>],
        child: usize,
        constraint: &Constraint,
    ) -> Result<Option<ForeignKey>, &'static str> {
        let Rule::Foreign {
            columns,
            table,
            references,
            rules,
        } = &constraint.rule
        else {
            return Ok(None);
        };
        let declared = self.find(table);
        let table = indexes[declared.ok_or("the table that it refers to does not exist")?]
            .ok_or("it refers to a part of a table")?;
        let positions = |table: &Table, names: &[String]| {
            let position = |name: &String| {
                (table.columns.iter()).position(|c| self.syntax.is_same_name(&c.name, name))
            };
            names.iter().map(position).collect::<Option<Vec<_>>>()
        };
        let parent = &schema.tables[table];
        let references = match references.is_empty() {
            true => parent.primary.as_ref().map(|key| key.columns.clone()),
            false => positions(parent, references),
        };
        let (columns, references) = (positions(&schema.tables[child], columns).zip(references))
            .filter(|(columns, references)| columns.len() == references.len())
            .ok_or("the columns that it refers to do not exist")?;
        Ok(Some(ForeignKey {
            name: constraint.name.clone(),
            columns,
            table,
            references,
            rules: *rules,
            sql: constraint.sql.clone(),
        }))
    }

    /// Makes a stream a part of its table. Fails if one has a column that the other lacks.
    fn add_rows(
        &self,
        schema: &mut Blueprint,
        indexes: &[Option<usize>],
        description: &Description,
        stream: usize,
    ) -> Result<(), SourceError> {
        let described = &description.tables[stream];
        let differs = || SourceError::Unsupported {
            what: format!(
                "cannot convert table {:?}: its rows do not have the columns that its SQL declares",
                described.name
            ),
        };
        let declared = self.find(&described.name).ok_or_else(differs)?;
        let index = match self.tables[declared].role {
            Role::Internal => return Ok(()),
            Role::PartOf(whole) => indexes[whole],
            Role::Table => indexes[declared],
        };
        let table = &mut schema.tables[index.ok_or_else(differs)?];
        let position = |column: &Column| {
            (described.row_columns()).position(|c| self.syntax.is_same_name(&c.name, &column.name))
        };
        let positions: Option<Vec<usize>> = table.stored().iter().map(position).collect();
        let positions = positions.ok_or_else(differs)?;
        let row_numbers = self.syntax.features().row_number_names;
        let mut unread = described.row_columns().enumerate();
        if !unread
            .all(|(at, c)| positions.contains(&at) || at == 0 && row_numbers.contains(&&*c.name))
        {
            return Err(differs());
        }
        table.parts.push(Part {
            table: stream,
            positions,
        });
        Ok(())
    }
}

/// Table that is being converted to the neutral form.
struct Assembly<'a> {
    dialect: &'a dyn SourceDialect,
    declared: &'a DraftTable,
    /// Columns with their rank, in the order of [`Table::columns`].
    columns: Vec<(usize, &'a DraftColumn)>,
    table: Table,
    left_out: Vec<LeftOut>,
}

impl<'a> Assembly<'a> {
    fn run(dialect: &'a dyn SourceDialect, declared: &'a DraftTable) -> (Table, Vec<LeftOut>) {
        let mut columns = Vec::from_iter(declared.columns.iter().enumerate());
        columns.sort_by_key(|(_, column)| column.generated.is_some());
        let table = Table {
            source_name: declared.name.full.clone(),
            namespace: declared.name.namespace.clone(),
            name: declared.name.own.clone(),
            parents: declared.parents.clone(),
            ..Table::default()
        };
        let mut assembly = Self {
            dialect,
            declared,
            columns: columns.clone(),
            table,
            left_out: Vec::new(),
        };
        for (rank, column) in columns {
            assembly.column(rank, column);
        }
        for constraint in &declared.constraints {
            if assembly.constraint(constraint).is_none() {
                let reason = "it names a column that does not exist";
                assembly.left_out.push(constraint.left_out(reason));
            }
        }
        (assembly.table, assembly.left_out)
    }

    fn position(&self, name: &str) -> Option<usize> {
        let syntax = self.dialect.syntax();
        (self.columns.iter()).position(|(_, column)| syntax.is_same_name(&column.name, name))
    }

    /// Parses an expression on a row. `value` is the column that the word `VALUE` stands for.
    fn expression(&self, sql: &str, value: Option<&str>) -> Expression {
        parse(self.dialect, sql, &|name, is_quoted| {
            let position = self.position(
                value
                    .filter(|_| !is_quoted && name.eq_ignore_ascii_case("VALUE"))
                    .unwrap_or(name),
            )?;
            let column = Expression::Column(position);
            Some(match self.columns[position].1.is_padded {
                true => Expression::Call(Function::TrimEnd, vec![column]),
                false => column,
            })
        })
    }

    fn column(&mut self, rank: usize, declared: &DraftColumn) {
        let name = &declared.name;
        let definition = self.declared.alter(&format!("ADD {}", declared.sql));
        let default = declared.default.as_ref().map(|sql| Formula {
            expression: parse(self.dialect, sql, &|_, _| None),
            sql: (self.declared).alter(&format!("ALTER {} SET DEFAULT {sql}", quoted(name))),
        });
        let is_caseless = self.is_caseless(declared.collation.as_deref(), name, &definition);
        let column = Column {
            required: declared.required,
            ignores_case: declared.ignores_case || is_caseless,
            ignores_padding: declared.is_padded,
            default: default.filter(|d| d.expression != Expression::Constant(Constant::Null)),
            generated: declared.generated.as_ref().map(|sql| Formula {
                expression: self.expression(sql, None),
                sql: definition,
            }),
            identity: declared.identity.clone(),
            ..Column::new(name, self.dialect.kind(&declared.type_sql), rank)
        };
        self.table.columns.push(column);
    }

    /// Returns true if a collation ignores case. Lists it if it is any other.
    fn is_caseless(&mut self, collation: Option<&str>, object: &str, sql: &str) -> bool {
        let caseless = self.dialect.syntax().features().caseless_collation;
        let Some(collation) = collation else {
            return false;
        };
        let is_caseless = caseless.is_some_and(|name| name.eq_ignore_ascii_case(collation));
        if !is_caseless && !self.dialect.orders_bytes(collation) {
            let name = format!("{collation} of {object}");
            (self.left_out).push(LeftOut::new("collation", name, NO_COLLATION, sql));
        }
        is_caseless
    }

    /// Adds a constraint other than a foreign key. Returns `None` if it names no column.
    fn constraint(&mut self, constraint: &Constraint) -> Option<()> {
        let (name, sql) = (constraint.name.clone(), constraint.sql.clone());
        let (terms, is_unique, condition) = match &constraint.rule {
            Rule::Foreign { .. } => return Some(()),
            Rule::Check { condition, value } => {
                let expression = self.expression(condition, value.as_deref());
                let formula = Formula { expression, sql };
                self.table.checks.push(Check {
                    name,
                    condition: condition.clone(),
                    formula,
                });
                return Some(());
            }
            Rule::Primary(terms) | Rule::Unique(terms) => (terms, true, None),
            Rule::Index {
                is_unique,
                terms,
                condition,
            } => (terms, *is_unique, condition.as_deref()),
        };
        let is_index = matches!(constraint.rule, Rule::Index { .. });
        let index = Index {
            name: name.clone(),
            is_unique,
            terms: (terms.iter().map(|term| self.term(term, &sql))).collect::<Option<_>>()?,
            condition: condition.map(|sql| self.expression(sql, None)),
            sql: sql.clone(),
        };
        let columns = terms
            .iter()
            .map(|term| self.position(&term.text).filter(|_| term.is_column));
        let columns = columns.collect::<Option<Vec<_>>>();
        let Some(columns) = columns.filter(|_| is_unique && condition.is_none()) else {
            self.table.indexes.push(index);
            return Some(());
        };
        let mut key = Key {
            name,
            columns,
            is_index,
            sql,
        };
        // A key compares plain values, so that an index must ignore their case.
        if (index.terms.iter()).any(|term| !matches!(term.expression, Expression::Column(_))) {
            key.name = None;
            self.table.indexes.push(index);
        }
        match constraint.rule {
            Rule::Primary(_) => self.table.primary = Some(key),
            _ => self.table.unique.push(key),
        }
        Some(())
    }

    fn term(&mut self, term: &Term, sql: &str) -> Option<IndexTerm> {
        let mut expression = match term.is_column {
            true => Expression::Column(self.position(&term.text)?),
            false => self.expression(&term.text, None),
        };
        let object = format!("{} in an index", term.text);
        if self.is_caseless(term.collation.as_deref(), &object, sql) {
            expression = Expression::Call(Function::Lower, vec![expression]);
        }
        Some(IndexTerm {
            expression,
            is_descending: term.is_descending,
        })
    }
}
