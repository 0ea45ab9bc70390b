//! Groups the tables that get one block of rules: partitions, and the same table in several schemas.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Schema, Table};

use super::choice::Choice;
use owners::model::names::{namespace, short_name};

pub(super) struct Unit<'a> {
    /// Name of a table, or a pattern.
    pub(super) name: String,
    pub(super) tables: Vec<&'a Table>,
    /// Rule of each column of the first table. Empty if the tables were excluded before they were read.
    pub(super) choices: Vec<Choice>,
}

/// Returns the units of all tables, by their names. No pattern covers a table that must stay `apart`.
pub(super) fn group<'a>(schema: &'a Schema, apart: impl Fn(&Table) -> bool) -> Vec<Unit<'a>> {
    let mut namesakes = BTreeMap::<&str, Vec<&Table>>::new();
    for table in schema.user_tables() {
        namesakes.entry(short_name(table)).or_default().push(table);
    }
    let mut units = BTreeMap::<String, Vec<&Table>>::new();
    for (name, tables) in namesakes {
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        let schemas = Some(&tables)
            .filter(|tables| {
                schema.syntax.features().has_schemas
                    && is_plain
                    && !tables.iter().any(|table| apart(table))
            })
            .and_then(|tables| pattern(tables));
        let is_uneven = (tables.windows(2)).any(|pair| {
            pair[0].name() == pair[1].name() && pair[0].columns.len() != pair[1].columns.len()
        });
        for table in tables {
            let name = match &schemas {
                Some(start) if namespace(table).starts_with(start) => format!("{start}*.{name}"),
                // A column can be generated in only some partitions.
                _ if is_uneven => table.own_name().to_owned(),
                _ => table.name().to_owned(),
            };
            units.entry(name).or_default().push(table);
        }
    }
    let unit = |(name, tables)| Unit {
        name,
        tables,
        choices: Vec::new(),
    };
    units.into_iter().map(unit).collect()
}

/// Returns the start of the names of schemas whose tables are all alike. An empty one also matches `public`.
fn pattern(tables: &[&Table]) -> Option<String> {
    let schemas: BTreeSet<&str> = tables
        .iter()
        .map(|table| namespace(table))
        .filter(|name| !name.is_empty())
        .collect();
    let (first, last) = schemas
        .first()
        .zip(schemas.last())
        .filter(|_| schemas.len() > 1)?;
    let are_alike = |tables: &[&Table]| tables.windows(2).all(|pair| is_alike(pair[0], pair[1]));
    if are_alike(tables) {
        return Some(String::new());
    }
    let common = (first.chars().zip(last.chars()))
        .take_while(|(one, other)| one == other && (one.is_ascii_alphabetic() || *one == '_'));
    let start: String = common.map(|(c, _)| c).collect();
    let matching: Vec<&Table> = tables
        .iter()
        .copied()
        .filter(|table| !namespace(table).is_empty())
        .collect();
    (!"public".starts_with(&start) && are_alike(&matching)).then_some(start)
}

fn is_alike(one: &Table, other: &Table) -> bool {
    fn outline(table: &Table) -> impl PartialEq + use<'_> {
        let columns = table.columns.iter().map(|column| {
            let domain = &column.domain;
            // Each schema has its own enumerated types.
            (
                &column.name,
                domain.sql.rsplit('.').next(),
                domain.is_required,
            )
        });
        let keys = table
            .description
            .keys
            .foreign
            .iter()
            .map(|key| &key.columns);
        (
            columns.collect::<BTreeSet<_>>(),
            keys.collect::<BTreeSet<_>>(),
        )
    }
    outline(one) == outline(other)
}
