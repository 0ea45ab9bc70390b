//! Finds the parts of the schema that the rules name, exactly or by patterns.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet, HashMap},
};

use tables::schema::{Constraint, Schema, Table};

use super::{
    columns::ColumnRules,
    layout,
    patterns::{self, Patterns, is_pattern, qualified},
};
use crate::{
    anonymity::Goal,
    rules::Rules,
    transform::{Rule, Transformer},
};
use owners::{
    Problem,
    map::{ResolvedMap, Role},
    spelling::letters::composed,
};

/// Rules of a pattern by the [`column_key`] of their names. The flag is true once a table has the column.
type PatternColumns<'a> = HashMap<String, Vec<(&'a str, &'a Rule, Cell<bool>)>>;

/// Returns the rules that are written for each column of each table.
pub(super) fn column_rules(
    schema: &Schema,
    map: &ResolvedMap,
    rules: &Rules,
    problems: &mut Vec<Problem>,
) -> Vec<Vec<ColumnRules>> {
    let (patterns, exact): (Vec<_>, Vec<_>) = (rules.tables.iter())
        .partition(|(name, _)| is_pattern(name) && schema.named(name).is_empty());
    let mut written: Vec<Vec<Option<&Rule>>> = (schema.tables.iter())
        .map(|table| vec![None; table.columns.len()])
        .collect();
    for (name, named) in exact {
        let tables = schema.find(name).map_err(|name| problems.push(name.into()));
        for table in tables.unwrap_or_default() {
            for (name, rule) in named {
                match table.column(name) {
                    Ok(column) if written[table.index][column].replace(rule).is_none() => {}
                    Ok(column) => problems.push(Problem::new(
                        format!("{} has two rules", table.label(column)),
                        "keep one rule for each column",
                    )),
                    Err(name) => problems.push(name.into()),
                }
            }
        }
    }
    let patterns = patterns.into_iter();
    let patterns = patterns.map(|(text, named)| (text.as_str(), pattern_columns(named)));
    let mut patterns = Patterns::new(schema.syntax, patterns);
    let mut columns = Vec::new();
    for (table, mut written) in schema.tables.iter().zip(written) {
        let mut own = Vec::new();
        if !table.is_internal {
            let found = patterns.matching(table.name(), &qualified(schema.syntax, table.name()));
            apply_patterns(table, &found, &mut written, &mut own);
        }
        let resolve = |(column, rule): (usize, Option<&Rule>)| {
            rule.map_or_else(ColumnRules::default, |rule| {
                ColumnRules::new(rule, schema, table, column).unwrap_or_else(|problem| {
                    own.push(problem.in_column(table, column));
                    // The column has a rule, so this is its only problem.
                    Rule::from(Transformer::Keep {}).into()
                })
            })
        };
        columns.push(written.into_iter().enumerate().map(resolve).collect());
        if map.roles[table.index] != Role::Excluded {
            problems.append(&mut own);
        }
    }
    for (text, columns) in patterns.finish("table", problems) {
        let unused = columns.values().flatten().filter(|(.., used)| !used.get());
        let unused: BTreeSet<&str> = unused.map(|(name, ..)| *name).collect();
        problems.extend(unused.into_iter().map(|name| no_column(text, name)));
    }
    columns
}

fn column_key(name: &str) -> String {
    composed(name).to_lowercase()
}

fn pattern_columns(named: &BTreeMap<String, Rule>) -> PatternColumns<'_> {
    let mut columns = PatternColumns::new();
    for (name, rule) in named {
        let similar = columns.entry(column_key(name)).or_default();
        similar.push((name, rule, Cell::new(false)));
    }
    columns
}

/// Gives the rules of patterns to the columns that have none under the exact name of their table.
fn apply_patterns<'a>(
    table: &Table,
    patterns: &[(&str, &PatternColumns<'a>)],
    written: &mut [Option<&'a Rule>],
    problems: &mut Vec<Problem>,
) {
    for (position, column) in table.columns.iter().enumerate() {
        let mut found = Vec::new();
        for (text, columns) in patterns {
            for (name, rule, is_used) in
                columns.get(&column_key(&column.name)).into_iter().flatten()
            {
                if table.column(name) == Ok(position) {
                    is_used.set(true);
                    found.push((*text, *rule));
                }
            }
        }
        if let (None, Some(&(first, rule))) = (written[position], found.first()) {
            let other = found.iter().find(|(_, other)| *other != rule);
            let problem = other.map(|(other, _)| patterns::disagreement(first, other));
            problems.extend(problem.map(|problem| problem.in_column(table, position)));
            written[position] = Some(rule);
        }
    }
}

fn no_column(pattern: &str, column: &str) -> Problem {
    Problem::new(
        format!("no table that matches {pattern:?} has a column {column:?}"),
        format!("correct or remove {column:?}"),
    )
}

/// Replaces the patterns in `[defaults]`, `[enums]` and `[anonymity]` by names.
pub(super) fn expand(
    schema: &Schema,
    map: &ResolvedMap,
    rules: &mut Rules,
    problems: &mut Vec<Problem>,
) {
    let syntax = schema.syntax;
    let defaults = layout::defaults(schema);
    let known = defaults.keys().map(|name| {
        let with_schema = match name.rsplit_once('.') {
            Some((table, column)) if !schema.domains.contains_key(name) => {
                format!("{}.{column}", qualified(syntax, table))
            }
            _ => qualified(syntax, name),
        };
        (name.as_str(), with_schema)
    });
    let (kind, known) = ("default with data", known.collect());
    rules.defaults = patterns::expand(syntax, kind, &rules.defaults, &known, problems);
    let known = schema.enums.keys();
    let known = known.map(|name| (name.as_str(), qualified(syntax, name)));
    let (kind, known) = ("enumerated type", known.collect());
    rules.enums = patterns::expand(syntax, kind, &rules.enums, &known, problems);
    rules.anonymity = goals(schema, map, &rules.anonymity, problems);
}

/// Returns a goal for each table. That of a pattern has only the columns that the table has.
fn goals(
    schema: &Schema,
    map: &ResolvedMap,
    written: &BTreeMap<String, Goal>,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, Goal> {
    let (patterns, exact): (Vec<_>, Vec<_>) =
        (written.iter()).partition(|(name, _)| is_pattern(name) && schema.named(name).is_empty());
    let named = exact.iter().flat_map(|(name, _)| schema.named(name));
    let mut done: BTreeSet<&str> = named.map(Table::name).collect();
    let exact = exact.into_iter();
    let mut goals: BTreeMap<_, _> = exact
        .map(|(name, goal)| (name.clone(), goal.clone()))
        .collect();
    let patterns = patterns.into_iter();
    let patterns = patterns.map(|(text, goal)| (text.as_str(), goal));
    let (mut patterns, mut used) = (Patterns::new(schema.syntax, patterns), BTreeSet::new());
    for table in schema.user_tables() {
        let name = table.name();
        let mut found = Vec::new();
        for (text, goal) in patterns.matching(name, &qualified(schema.syntax, name)) {
            let has = |column: &String| {
                table
                    .columns
                    .iter()
                    .any(|own| column_key(&own.name) == column_key(column))
            };
            used.extend(
                goal.columns()
                    .filter(|column| has(column))
                    .map(|column| (text, column)),
            );
            found.extend(goal.limited_to(has).map(|goal| (text, goal)));
        }
        if let Some((first, goal)) = found.first()
            && map.roles[table.index] != Role::Excluded
            && done.insert(name)
        {
            let other = found.iter().find(|(_, other)| other != goal);
            let problem = other.map(|(other, _)| patterns::disagreement(first, other));
            problems.extend(problem.map(|problem| problem.at(format_args!("[anonymity.{name}]"))));
            goals.insert(name.to_owned(), goal.clone());
        }
    }
    for (text, goal) in patterns.finish("table", problems) {
        let unused = goal.columns().filter(|name| !used.contains(&(text, name)));
        problems.extend(unused.map(|name| no_column(text, name)));
    }
    goals
}

/// Returns the constraints that `drop-constraints` names. A pattern matches a name alone, or after the schema of its table.
pub(super) fn dropped_constraints<'s>(
    schema: &'s Schema,
    names: &[String],
    problems: &mut Vec<Problem>,
) -> Vec<&'s Constraint> {
    let removable = || {
        let owners = schema.constraints.iter();
        let all = owners.flat_map(|(owner, all)| all.iter().map(move |one| (owner, one)));
        all.filter(|(_, constraint)| constraint.removal.is_some())
    };
    let known: BTreeSet<&str> = removable().map(|(_, one)| one.name.as_str()).collect();
    let (exact, others): (BTreeSet<&str>, BTreeSet<&str>) =
        (names.iter().map(String::as_str)).partition(|name| known.contains(name));
    let (patterns, unknown): (Vec<&str>, Vec<&str>) =
        others.into_iter().partition(|name| is_pattern(name));
    let unknown = unknown.into_iter();
    problems.extend(
        unknown.map(|name| Problem::unknown("removable constraint", name, known.iter().copied())),
    );
    let mut patterns = Patterns::new(schema.syntax, patterns.into_iter().map(|text| (text, ())));
    let dropped = removable().filter(|(owner, Constraint { name, .. })| {
        let table = qualified(schema.syntax, owner);
        // A generated column has the name TABLE.COLUMN.
        let with_schema = match (
            name.strip_prefix(&format!("{owner}.")),
            table.split_once('.'),
        ) {
            (Some(column), _) => format!("{table}.{column}"),
            (None, Some((schema, _))) => format!("{schema}.{name}"),
            (None, None) => name.clone(),
        };
        !patterns.matching(name, &with_schema).is_empty() || exact.contains(name.as_str())
    });
    let dropped = dropped.map(|(_, constraint)| constraint).collect();
    patterns.finish("removable constraint", problems);
    dropped
}
