//! Divides the definition of a table into what comes before its rows, after them, and after the swap.

use std::collections::{BTreeSet, HashSet};

use tables::sql::{ElementKind, Token, span};

use super::stage::Stage;
use crate::mysql::{
    client::Client,
    column::Kind,
    definition::{Definition, Item, clause},
    failure::Failure,
    lexer::rewrite,
    literal::quote,
};

/// Writes the SQL for new tables.
pub(super) struct Tables {
    is_mariadb: bool,
    /// Names of the constraints that stay in the target until the old tables are dropped, in lower case.
    taken: HashSet<String>,
    /// Statements that need the tables under their final names.
    pub(super) after_swap: Vec<String>,
    /// Statements that need the old tables to be gone.
    pub(super) after_drop: Vec<String>,
}

impl Tables {
    /// The target must be the current database.
    pub(super) fn new(client: &mut Client, replaces: bool) -> Result<Self, Failure> {
        let mut taken = client.rows(
            "SELECT TABLE_NAME, CONSTRAINT_NAME FROM information_schema.TABLE_CONSTRAINTS \
             WHERE TABLE_SCHEMA = DATABASE() AND CONSTRAINT_TYPE IN ('FOREIGN KEY', 'CHECK')",
        )?;
        taken.retain(|[table, name]| replaces && automatic_ending(table, name).is_none());
        Ok(Self {
            is_mariadb: client.is_mariadb(),
            taken: taken.iter().map(|[_, name]| name.to_lowercase()).collect(),
            after_swap: Vec::new(),
            after_drop: Vec::new(),
        })
    }

    /// Returns the statement that creates a table without foreign keys. For a large table, another one adds the indexes, because
    /// the server then sorts once instead of inserting each entry.
    pub(super) fn create(
        &mut self,
        stage: &Stage,
        table: &Definition,
        is_large: bool,
    ) -> (String, Option<String>) {
        let mut staged = Definition {
            name: stage.name(&table.name),
            ..table.clone()
        };
        staged
            .items
            .retain(|item| item.kind != ElementKind::Foreign);
        for item in &mut staged.items {
            match item.kind {
                // In MariaDB, each table has its own names for checks.
                ElementKind::Check if !self.is_mariadb => {
                    item.name = self.constraint_name(stage, &table.name, item)
                }
                ElementKind::Column => self.defer_sequence(&table.name, item),
                _ => {}
            }
        }
        let defers = is_large && can_defer_indexes(table);
        let is_deferred = |item: &mut Item| {
            defers && matches!(item.kind, ElementKind::Unique | ElementKind::Index)
        };
        let indexes = Vec::from_iter(
            staged
                .items
                .extract_if(.., is_deferred)
                .map(|index| format!("ADD {index}")),
        );
        (staged.sql(), alter(&staged.name, &indexes))
    }

    /// Returns the clauses that add the foreign keys to a new table. `new` has the names of all new tables.
    pub(super) fn foreign_keys(
        &mut self,
        stage: &Stage,
        table: &Definition,
        new: &BTreeSet<String>,
    ) -> Vec<String> {
        let mut clauses = Vec::new();
        for item in table.all(ElementKind::Foreign) {
            let Some(parent) = item
                .foreign_key()
                .map(|key| key.table)
                .filter(|name| new.contains(name))
            else {
                // A key follows its parent when that is renamed, so it must not meet an old table.
                self.after_drop
                    .extend(alter(&table.name, &[format!("ADD {item}")]));
                continue;
            };
            let staged = Item {
                kind: item.kind,
                name: self.constraint_name(stage, &table.name, item),
                sql: rewrite(&item.sql, |before, _| {
                    before
                        .last()?
                        .is("REFERENCES")
                        .then(|| (1, quote(&stage.name(&parent))))
                }),
            };
            clauses.push(format!("ADD {staged}"));
        }
        clauses
    }

    /// Returns the name that a constraint has until the swap. Such names are unique in a database.
    fn constraint_name(&mut self, stage: &Stage, table: &str, item: &Item) -> Option<String> {
        let name = item.name.as_ref()?;
        if !self.taken.contains(&name.to_lowercase()) {
            return Some(
                automatic_ending(table, name)
                    .map_or(name.clone(), |ending| stage.name(table) + ending),
            );
        }
        let temporary = stage.temporary(&format!("{name} {}", fastrand::u64(..)));
        let kind = if item.kind == ElementKind::Check {
            "CHECK"
        } else {
            "FOREIGN KEY"
        };
        self.after_drop.extend(alter(
            table,
            &[format!("DROP {kind} {temporary}"), format!("ADD {item}")],
        ));
        Some(temporary)
    }

    /// Takes a default out of a column if it uses a sequence. The server would keep the temporary name of the sequence.
    fn defer_sequence(&mut self, table: &str, column: &mut Item) {
        let name = quote(column.name.as_deref().unwrap_or_default());
        column.sql = rewrite(&column.sql, |_, rest| {
            let value = rest[0].is("DEFAULT").then(|| clause(&rest[1..]))?;
            value
                .iter()
                .find(|token: &&Token| token.is("nextval") || token.is("lastval"))?;
            let change = format!(
                "ALTER COLUMN {name} SET DEFAULT ({})",
                &column.sql[span(value)]
            );
            self.after_swap.extend(alter(table, &[change]));
            Some((1 + value.len(), String::new()))
        });
    }
}

/// Returns the statement that sets the long defaults of `FLOAT` columns again. Each `ALTER TABLE` can round them to six digits.
pub(super) fn exact_defaults(table: &Definition) -> Option<String> {
    let clause = |item: &Item| {
        let column = (Kind::of(&item.sql) == Kind::Float).then(|| item.column())?;
        let digits = column
            .default
            .filter(|text| text.len() > 6 && text.parse::<f64>().is_ok())?;
        Some(format!(
            "ALTER COLUMN {} SET DEFAULT {digits}",
            quote(&column.name)
        ))
    };
    alter(
        &table.name,
        &Vec::from_iter(table.all(ElementKind::Column).filter_map(clause)),
    )
}

/// Returns true if the primary key decides the order of the rows, so that they can arrive in any order.
pub(super) fn is_ordered_by_key(table: &Definition) -> bool {
    table.has_transactions() && table.all(ElementKind::Primary).next().is_some()
}

pub(super) fn alter(table: &str, clauses: &[String]) -> Option<String> {
    (!clauses.is_empty()).then(|| format!("ALTER TABLE {} {}", quote(table), clauses.join(", ")))
}

/// A counter needs its key from the start. Special indexes would change their place among the others.
fn can_defer_indexes(table: &Definition) -> bool {
    let primary = table.keys().primary;
    let mut counters = table
        .all(ElementKind::Column)
        .filter(|column| column.has("AUTO_INCREMENT"));
    is_ordered_by_key(table)
        && counters.all(|column| column.name.as_ref() == primary.first())
        && table
            .all(ElementKind::SpecialIndex)
            .all(|index| index.has("FULLTEXT"))
}

/// Returns `_ibfk_1` of `orders_ibfk_1`. The server renames such a constraint with its table.
fn automatic_ending<'a>(table: &str, constraint: &'a str) -> Option<&'a str> {
    let ending = constraint.strip_prefix(table)?;
    (ending.starts_with("_ibfk_") || ending.starts_with("_chk_")).then_some(ending)
}
