//! Finds the pieces of a schema that have the keys of tenants. It searches for the keys themselves, so no spelling hides them.

mod constants;
mod words;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use tables::{
    database::Scan,
    schema::{ConstraintKind, Schema},
    values::Type,
};

pub use self::constants::Constants;
use self::words::Words;
use super::columns::{ColumnId, TenantColumns};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::{Map, Reference, ResolvedMap, Role},
};

/// Number of rows of each table that supply the keys if there is no table of tenants.
const SAMPLE_ROWS: u64 = 10_000;

/// Ids of tenants, by the title of a piece that has one of their keys.
pub(crate) type MentionedKeys = BTreeMap<String, BTreeSet<String>>;

/// Columns that hold keys of tenants.
pub struct KeyColumns {
    all: Vec<ColumnId>,
    /// Table of tenants, with the column of the id, and then those of other keys.
    tenants: Option<(usize, Vec<usize>)>,
}

impl KeyColumns {
    /// Returns the columns that a map names, and those in `known`.
    pub fn declared(schema: &Schema, map: &Map, known: &TenantColumns) -> Self {
        let mut columns = known.clone();
        columns.by_table.resize(schema.tables.len(), None);
        for (table, line) in schema.tables.iter().zip(map.owner_lines(schema)) {
            let name = line.and_then(|(_, line)| line.column.as_ref());
            let column = &mut columns.by_table[table.index];
            *column = name.and_then(|name| table.column(name).ok()).or(*column);
        }

        let named = map.tenant.iter().flat_map(|key| schema.columns_named(key));
        let mut keys = named.map(|(table, column)| (table.index, column));
        columns.key = keys.next().or(columns.key);
        let references = map.all_references(schema).map(|all| all.references);
        Self::new(schema, &columns, &references.unwrap_or_default())
    }

    fn new(schema: &Schema, columns: &TenantColumns, references: &[Reference]) -> Self {
        let by_table = columns.by_table.iter().enumerate();
        let mut all: Vec<ColumnId> = by_table
            .filter_map(|(table, column)| Some((table, (*column)?)))
            .collect();
        let only = (all.first().copied())
            .filter(|(table, id)| all.len() == 1 && unique_columns(schema, *table).contains(id));
        let Some((table, id)) = columns.key.or(only) else {
            return Self { all, tenants: None };
        };

        let others = unique_columns(schema, table).into_iter();
        let others = others.filter(|column| *column != id);
        let keys: Vec<usize> = [id].into_iter().chain(others).collect();
        let references = references
            .iter()
            .filter(|reference| reference.parents.iter().any(|parent| parent.table == table));
        all.extend(references.filter_map(|reference| {
            Some((reference.child.table, *reference.child.columns.first()?))
        }));
        all.extend(keys.iter().map(|&column| (table, column)));
        Self {
            all,
            tenants: Some((table, keys)),
        }
    }

    fn domains<'a>(&'a self, schema: &'a Schema) -> impl Iterator<Item = &'a Type> {
        (self.all.iter()).map(|&(table, column)| &schema.tables[table].columns[column].domain)
    }
}

pub(super) fn find(
    input: &mut Input<'_>,
    schema: &Schema,
    columns: &TenantColumns,
    map: &ResolvedMap,
) -> Result<MentionedKeys, PrivacyError> {
    let holders = KeyColumns::new(schema, columns, &map.references);
    let words = if holders.domains(schema).all(Type::is_number) {
        Words::default()
    } else {
        Words::new(schema)
    };

    let names = Constants::new(schema, &holders);
    let mut constants = HashMap::<String, Vec<String>>::new();
    for statement in schema.statements() {
        for piece in schema.pieces(statement) {
            let loose = names.loose(statement, &piece).into_iter();
            for constant in loose.filter(|constant| !constant.is_empty()) {
                let titles = constants.entry(constants::plain(&constant)).or_default();
                titles.push(piece.title());
            }
        }
    }

    let tenants = holders.tenants;
    let sources = match &tenants {
        Some(source) => vec![source.clone()],
        None => (holders.all.iter())
            .map(|&(table, column)| (table, vec![column]))
            .collect(),
    };
    let mut found = MentionedKeys::new();
    if constants.is_empty() && words.is_empty() {
        return Ok(found);
    }
    let mut seen = HashSet::new();
    let mut fields = Vec::new();
    for (table, keys) in sources
        .into_iter()
        .filter(|(table, _)| map.roles[*table] != Role::Excluded)
    {
        let scan = Scan {
            table,
            columns: Some(&keys),
            limit: tenants.is_none().then_some(SAMPLE_ROWS),
        };
        input.lines(scan, |number, line| {
            let row = Row::split(&schema.tables[table], number, line, &mut fields)?;
            // The row of another tenant must not fail the export.
            let value = |column: &usize| Some(row.value(*column).ok()??.text);
            let Some(id) = value(&keys[0]).filter(|id| seen.insert(id.to_string())) else {
                return Ok(());
            };
            for key in keys.iter().filter_map(value) {
                let exact = constants.get(&constants::plain(&key)).into_iter().flatten();
                for title in exact.chain(words.pieces_with(&key)) {
                    found
                        .entry(title.clone())
                        .or_default()
                        .insert(id.to_string());
                }
            }
            Ok(())
        })?;
    }
    Ok(found)
}

/// Returns false for zeros and the empty text, which usually mark rows without a tenant.
pub(crate) fn can_be_key(value: &str) -> bool {
    !value.trim_matches(['0', '-']).is_empty()
}

/// Returns the words of a text in lower case.
pub fn parts(text: &str) -> Vec<String> {
    let parts = text.split(|letter: char| !letter.is_alphanumeric());
    parts
        .filter(|part| !part.is_empty())
        .map(str::to_lowercase)
        .collect()
}

/// Returns the columns that are unique on their own.
fn unique_columns(schema: &Schema, table: usize) -> BTreeSet<usize> {
    let table = &schema.tables[table];
    let declared = &table.description.keys;
    let single = declared
        .unique
        .iter()
        .chain([&declared.primary])
        .filter(|key| key.len() == 1);
    // An index can also have an expression, such as `lower(slug)`.
    let indexes = schema
        .constraints(table)
        .filter(|constraint| matches!(constraint.kind, ConstraintKind::Unique { .. }));
    let indexed = indexes
        .map(|index| schema.mentioned(table, &index.expression))
        .filter(|columns| columns.len() == 1)
        .flatten();
    single
        .filter_map(|key| table.column(&key[0]).ok())
        .chain(indexed)
        .collect()
}
