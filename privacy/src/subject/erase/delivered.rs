//! Remembers which persons the deliveries of a tenant have shown, in `delivery/persons` of its hosted home.
//!
//! The server cannot decrypt deliveries, and the present rows do not say who has left a tenant. The file is a sequence of
//! *marks* of 8 bytes. Each is a hash of two facts that one delivered row has shown together, such as its key and an identifier.
//! An erasure overwrites the marks of its person with zeros.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use store::{Disk, private_file};
use tables::schema::{Schema, Table};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{
    PrivacyError,
    input::Row,
    map::{Map, Owner},
    model::{Model, TableKind},
    subject::{
        evidence,
        person::{self, Digest, Person},
    },
};

const MARK_LEN: usize = 8;
/// Maximum number of values, such as names, that are noted of a row.
pub(super) const VALUES_MAX: usize = 3;
/// Second fact in the mark of an identifier alone.
pub(super) const SHOWN: Digest = 0;
/// Second fact for the key of a row that has shown no identifier.
pub(super) const NO_IDENTIFIER: Digest = 1;
/// Second fact for the key of a row that has shown no value either.
pub(super) const NO_VALUE: Digest = 2;

/// Marks of the persons in deliveries from one database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveredPersons {
    seed: u64,
    /// Sorted after [`Self::read`].
    marks: Vec<u64>,
}

/// Columns by which an erasure can recognise the persons in a table.
pub(crate) struct PersonColumns {
    pub(crate) table: usize,
    identifiers: Vec<usize>,
    /// `None` if rows only mention persons, as orders do.
    values: Option<Vec<usize>>,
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
            let values = has_persons.then(|| {
                let mut telling = evidence::columns(table, &[]);
                telling.retain(|column| {
                    !identifiers.contains(column) && model.secret(table, *column).is_none()
                });
                telling
            });
            (has_persons || !identifiers.is_empty()).then_some(Self {
                table: table.index,
                identifiers,
                values,
            })
        };
        schema.user_tables().filter_map(of_table).collect()
    }
}

impl DeliveredPersons {
    /// `database` has the engine and the name, as in [`super::Addressee::database`].
    pub(crate) fn new(database: &str) -> Self {
        Self {
            seed: xxh3_64(database.as_bytes()),
            marks: Vec::new(),
        }
    }

    #[must_use]
    pub fn path(home: &Path) -> PathBuf {
        home.join("delivery/persons")
    }

    /// Appends the marks that a hosted home lacks. Durable on return.
    pub fn add_to(mut self, home: &Path) -> io::Result<()> {
        if self.marks.is_empty() {
            return Ok(());
        }
        let (file, mut known) = lock(home)?;
        known.sort_unstable();
        self.marks.sort_unstable();
        self.marks.dedup();
        let new = self
            .marks
            .iter()
            .filter(|mark| known.binary_search(mark).is_err());
        let bytes = Vec::from_iter(new.flat_map(|mark| mark.to_le_bytes()));
        if !bytes.is_empty() {
            // This overwrites a torn mark at the end.
            file.write_all_at(&bytes, (known.len() * MARK_LEN) as u64)?;
            file.sync_data()?;
        }
        if known.is_empty() {
            Disk::default().sync_dir(&home.join("delivery"))?;
        }
        Ok(())
    }

    /// Notes a row with all its columns. `is_shown` is false for those that the tenant does not get.
    pub(crate) fn add_row(
        &mut self,
        columns: &PersonColumns,
        row: Row<'_>,
        is_shown: impl Fn(usize) -> bool,
    ) -> Result<(), PrivacyError> {
        let shown =
            |all: &[usize]| Vec::from_iter(all.iter().copied().filter(|&column| is_shown(column)));
        let identifiers = person::matching_identifiers(row, &shown(&columns.identifiers))?;
        let mut facts = Vec::from_iter(identifiers.iter().map(|&one| (one, SHOWN)));
        facts.extend(
            identifiers
                .iter()
                .map(|&one| (one, in_table(row.table.name()))),
        );
        let has_key = !row.table.primary.is_empty() || (0..row.table.columns.len()).all(&is_shown);
        if has_key {
            let key = person::key(row)?;
            facts.extend(identifiers.iter().map(|&one| (key, one)));
            if let Some(telling) = &columns.values {
                let mut values = person::evidence(row, &shown(telling))?;
                values.truncate(VALUES_MAX);
                for &first in identifiers.iter().chain([&key]) {
                    facts.extend(values.iter().map(|&value| (first, value)));
                }
                if identifiers.is_empty() {
                    facts.push((
                        key,
                        if values.is_empty() {
                            NO_VALUE
                        } else {
                            NO_IDENTIFIER
                        },
                    ));
                }
            }
        }
        self.marks
            .extend(facts.into_iter().map(|pair| mark(self.seed, pair)));
        Ok(())
    }

    /// Reads the marks that a hosted home has of one person.
    pub(super) fn read(home: &Path, database: &str, person: &Person) -> io::Result<Self> {
        let mut found = Self::new(database);
        let mut facts = Vec::from_iter(person.identifiers.iter().map(|&one| (one, SHOWN)));
        for table in person.rows.keys() {
            facts.extend(person.identifiers.iter().map(|&one| (one, in_table(table))));
        }
        for (&key, row) in person.rows.values().flatten() {
            facts.extend(
                row.identifiers
                    .iter()
                    .chain(&[NO_IDENTIFIER, NO_VALUE])
                    .map(|&second| (key, second)),
            );
            for &first in row.identifiers.iter().chain([&key]) {
                facts.extend(row.values.iter().map(|&value| (first, value)));
            }
        }
        let wanted = BTreeSet::from_iter(facts.into_iter().map(|pair| mark(found.seed, pair)));
        let bytes = match fs::read(Self::path(home)) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read?,
        };
        found
            .marks
            .extend(marks_in(&bytes).filter(|mark| wanted.contains(mark)));
        found.marks.sort_unstable();
        Ok(found)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.marks.is_empty()
    }

    pub(super) fn has(&self, first: Digest, second: Digest) -> bool {
        self.marks
            .binary_search(&mark(self.seed, (first, second)))
            .is_ok()
    }

    /// Returns those of some facts that a row has shown together with the `first` one.
    pub(super) fn shown_with(&self, first: Digest, facts: &BTreeSet<Digest>) -> BTreeSet<Digest> {
        facts
            .iter()
            .copied()
            .filter(|&second| self.has(first, second))
            .collect()
    }

    /// Overwrites the marks that [`Self::read`] has found, because a guess can be tested against them.
    pub(super) fn remove_from(&self, home: &Path) -> io::Result<()> {
        let (file, known) = lock(home)?;
        for (at, mark) in known.iter().enumerate() {
            if self.marks.binary_search(mark).is_ok() {
                file.write_all_at(&[0; MARK_LEN], (at * MARK_LEN) as u64)?;
            }
        }
        file.sync_data()
    }
}

/// Returns the second fact for an identifier in a table.
pub(super) fn in_table(name: &str) -> Digest {
    xxh3_64(name.as_bytes()).into()
}

/// Returns the locked file of a home, with its marks.
fn lock(home: &Path) -> io::Result<(File, Vec<u64>)> {
    let mut file = private_file()
        .read(true)
        .create(true)
        .truncate(false)
        .open(DeliveredPersons::path(home))?;
    rustix::io::retry_on_intr(|| {
        rustix::fs::flock(&file, rustix::fs::FlockOperation::LockExclusive)
    })?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok((file, marks_in(&bytes).collect()))
}

fn marks_in(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes
        .as_chunks::<MARK_LEN>()
        .0
        .iter()
        .copied()
        .map(u64::from_le_bytes)
}

fn mark(seed: u64, (first, second): (Digest, Digest)) -> u64 {
    xxh3_64_with_seed(
        [first, second].map(Digest::to_le_bytes).as_flattened(),
        seed,
    )
}
