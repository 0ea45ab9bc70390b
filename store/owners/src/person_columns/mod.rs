//! Finds the columns of a delivery by which a later erasure can recognise a person.

pub mod evidence;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tables::schema::{ColumnDefinition, Schema, Table};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    PrivacyError,
    detect::column::Category,
    input::Row,
    map::{Map, Owner, ReferenceKind, ResolvedMap},
    model::{Model, TableKind, names::category},
};

/// Takes the delivered rows that name persons.
pub trait PersonRows {
    /// Notes that the delivery has a table.
    fn add_table(&mut self, columns: &PersonColumns, has_rows: bool);

    /// Notes a row with all its columns. `is_shown` is false for those that the tenant does not get.
    fn add_row(
        &mut self,
        columns: &PersonColumns,
        row: Row<'_>,
        is_shown: impl Fn(usize) -> bool,
    ) -> Result<(), PrivacyError>;
}

/// Table as a delivery had it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shape {
    pub table: String,
    pub key: Vec<String>,
    pub identifiers: Vec<String>,
    /// Names of the columns that refer to other rows, with their positions, which a rename keeps.
    #[serde(default)]
    pub referring: BTreeSet<(usize, String)>,
    pub has_persons: bool,
    pub is_key_reused: bool,
}

/// Meaning of a value. Notes store the numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    WholeName = 4,
    PartOfName = 6,
    /// A date of birth, or a time of creation.
    Fixed = 8,
    Other = 10,
}

/// Columns by which an erasure can recognise the persons in a table.
pub struct PersonColumns {
    pub table: usize,
    pub shape: Shape,
    pub shape_id: u32,
    pub identifiers: Vec<usize>,
    /// `None` if rows only mention persons, as orders do.
    pub values: Option<Vec<(Kind, usize)>>,
}

impl PersonColumns {
    /// Asks the names of the schema too, because the map for erasures can come after the deliveries.
    pub fn all(schema: &Schema, model: &Model<'_>, map: &Map) -> Vec<Self> {
        let mut rules = vec![None; schema.tables.len()];
        for (name, rule) in &map.personal {
            for table in schema.matching(name) {
                rules[table.index] = Some(rule);
            }
        }
        // The export itself reports a map that does not fit.
        let mut referring = all_references(map, schema)
            .map(|links| referring_columns(&links))
            .unwrap_or_default();
        referring.extend(model.guesses.iter().map(|guess| guess.child));
        let of_table = |table: &Table| {
            let rule = rules[table.index];
            let mut names = BTreeSet::from_iter(model.identifiers(table));
            names.extend(rule.into_iter().flat_map(|rule| rule.identifiers.clone()));
            let identifiers =
                Vec::from_iter(names.iter().filter_map(|name| table.column(name).ok()));
            let has_persons = model.is(table, TableKind::Persons)
                || rule.is_some_and(|rule| rule.via.is_empty())
                || map
                    .owner_of(schema, table)
                    .is_some_and(|line| line.owner == Owner::Person);
            if !has_persons && identifiers.is_empty() {
                return None;
            }
            let values = has_persons.then(|| {
                let mut telling = evidence::columns(table, &[]);
                telling.retain(|column| {
                    !identifiers.contains(column) && model.secret(table, *column).is_none()
                });
                let mut values =
                    Vec::from_iter(telling.into_iter().map(|at| (Kind::of(table, at), at)));
                values.sort_unstable();
                values
            });
            let name_of = |&column: &usize| table.columns[column].name.clone();
            let shape = Shape {
                table: table.name().to_owned(),
                key: table.primary.iter().map(name_of).collect(),
                identifiers: identifiers.iter().map(name_of).collect(),
                referring: referring
                    .range((table.index, 0)..(table.index + 1, 0))
                    .map(|(_, at)| (*at, name_of(at)))
                    .collect(),
                has_persons,
                is_key_reused: table
                    .primary
                    .iter()
                    .any(|&key| may_be_reused(schema, table, key)),
            };
            let json = serde_json::to_vec(&shape).expect("plain structures serialize");
            Some(Self {
                shape,
                shape_id: xxh3_64(&json) as u32,
                table: table.index,
                identifiers,
                values,
            })
        };
        schema.user_tables().filter_map(of_table).collect()
    }
}

impl Kind {
    pub fn decode(byte: u8) -> Option<Self> {
        [Self::WholeName, Self::PartOfName, Self::Fixed, Self::Other]
            .into_iter()
            .find(|&kind| kind as u8 == byte)
    }

    fn of(table: &Table, column: usize) -> Self {
        let name = table.columns[column].name.to_lowercase();
        match category(table, column) {
            Category::Name => Self::WholeName,
            Category::FirstName | Category::LastName => Self::PartOfName,
            Category::BirthDate => Self::Fixed,
            _ if name == "name" => Self::WholeName,
            _ if name.starts_with("created") => Self::Fixed,
            _ => Self::Other,
        }
    }
}

/// Returns true if the engine gives the key of a deleted row to the next one, as SQLite does by default.
pub fn may_be_reused(schema: &Schema, table: &Table, key: usize) -> bool {
    let domain = &table.columns[key].domain;
    !schema.syntax.features().is_strict
        && domain.is_number()
        && !schema
            .definition(table, key)
            .is_some_and(ColumnDefinition::never_reuses_keys)
}

/// Returns the references between all tables. The tables that no tenant gets can have personal data too.
pub fn all_references(map: &Map, schema: &Schema) -> Result<ResolvedMap, PrivacyError> {
    let mut links = map.with_roles(schema, map.all_references(schema)?.roles)?;
    // A line of `[links]` gives a row to no tenant, but `via` can give it to a person.
    for reference in links
        .references
        .iter_mut()
        .filter(|one| one.kind != ReferenceKind::Plain)
    {
        let table = &schema.tables[reference.child.table];
        let mut via = map
            .personal
            .get(table.name())
            .into_iter()
            .flat_map(|rule| &rule.via);
        reference.is_owned |= via.any(|name| {
            table
                .column(name)
                .is_ok_and(|column| reference.child.columns.contains(&column))
        });
    }
    Ok(links)
}

pub fn referring_columns(links: &ResolvedMap) -> BTreeSet<(usize, usize)> {
    let keys = links.references.iter().map(|reference| &reference.child);
    keys.flat_map(|key| key.columns.iter().map(|&column| (key.table, column)))
        .collect()
}
