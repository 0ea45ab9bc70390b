//! Describes a table as a delivery had it, so that an erasure can find and name its rows after a migration.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tables::schema::{Schema, Table};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::withheld::may_be_reused;
use crate::{
    PrivacyError,
    detect::column::Category,
    input::Row,
    map::{Map, Owner},
    model::{Model, TableKind, names::category},
    subject::{
        evidence,
        map::{all_references, referring_columns},
        person::{self, Digest},
    },
};

/// The tables with notes in the deliveries from one database.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shapes {
    pub(super) by_id: BTreeMap<u32, Shape>,
    /// Sets of tables that had rows in one delivery. None of them is a new name of another.
    pub(super) together: BTreeSet<BTreeSet<String>>,
    /// Order in which the deliveries first had each table, with rows or without. Tables that came together have one number.
    #[serde(default)]
    pub(super) arrivals: BTreeMap<String, usize>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Shape {
    pub(super) table: String,
    pub(super) key: Vec<String>,
    pub(super) identifiers: Vec<String>,
    /// Names of the columns that refer to other rows, with their positions, which a rename keeps.
    #[serde(default)]
    pub(super) referring: BTreeSet<(usize, String)>,
    pub(super) has_persons: bool,
    pub(super) is_key_reused: bool,
}

/// Hashes of a value that tells persons apart.
#[derive(Clone, Copy)]
pub(super) struct Value {
    pub(super) kind: Kind,
    pub(super) digest: Digest,
    pub(super) text: TextHash,
}

/// Short hash of a value without the name of its column. It confirms a match, but is too short to find one.
pub(super) type TextHash = [u8; 3];

/// Meaning of a value. Notes store the numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    WholeName = 4,
    PartOfName = 6,
    /// A date of birth, or a time of creation.
    Fixed = 8,
    Other = 10,
}

/// Columns by which an erasure can recognise the persons in a table.
pub(crate) struct PersonColumns {
    pub(crate) table: usize,
    pub(super) shape: Shape,
    pub(super) shape_id: u32,
    pub(super) identifiers: Vec<usize>,
    /// `None` if rows only mention persons, as orders do.
    pub(super) values: Option<Vec<(Kind, usize)>>,
}

impl PersonColumns {
    /// Asks the names of the schema too, because the map for erasures can come after the deliveries.
    pub(crate) fn all(schema: &Schema, model: &Model<'_>, map: &Map) -> Vec<Self> {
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

impl Shapes {
    pub(super) fn is_empty(&self) -> bool {
        self.by_id.is_empty() && self.arrivals.is_empty()
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.by_id.extend(other.by_id);
        let next = self.arrivals.len();
        for table in other.arrivals.into_keys() {
            self.arrivals.entry(table).or_insert(next);
        }
        for new in other.together {
            if !self.together.iter().any(|old| new.is_subset(old)) {
                self.together.retain(|old| !old.is_subset(&new));
                self.together.insert(new);
            }
        }
    }
}

impl Value {
    /// Returns `None` for NULL and for empty text.
    pub(super) fn read(
        row: Row<'_>,
        column: usize,
        kind: Kind,
    ) -> Result<Option<Self>, PrivacyError> {
        let value = row.value(column)?.filter(|value| !value.text.is_empty());
        Ok(value.map(|value| Self {
            kind,
            digest: person::value_of(&row.table.columns[column].name, &value.text),
            text: xxh3_64(value.text.as_bytes()).to_le_bytes().as_chunks().0[0],
        }))
    }
}

impl Kind {
    pub(super) fn decode(byte: u8) -> Option<Self> {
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

/// Hashes a primary key without the name of its table. Returns 0 if there is none.
pub(super) fn bare_key(row: Row<'_>) -> Result<u64, PrivacyError> {
    let mut hash = 0;
    for &column in &row.table.primary {
        let text = row
            .value(column)?
            .map(|value| value.text)
            .unwrap_or_default();
        hash = xxh3_64_with_seed(text.as_bytes(), hash);
    }
    Ok(hash)
}
