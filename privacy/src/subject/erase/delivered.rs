//! Remembers which persons the deliveries of a tenant have shown, in `delivery/persons` of its hosted home.
//!
//! The server cannot decrypt deliveries, and the present rows do not say who has left a tenant, or had another name. The file has
//! a *note* for each version of a row:
//!
//! ```text
//! number of facts (1) | id (12) | encrypted: tag of the database (4), and for each fact a tag (4) and a digest (16)
//! ```
//!
//! The first fact has the table and the key. As in SIV, the id is a keyed hash of the plain bytes, and the nonce of their key
//! stream. So a delivery recognises known notes without decrypting any.

use std::{
    collections::{BTreeSet, HashSet},
    fs::{self, File},
    io::{self, Read},
    iter,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
};

use snapshot::{disk::durable_file, home::Home};
use store::{Disk, private_file};
use tables::schema::{Schema, Table};
use xxhash_rust::xxh3::xxh3_64;
use zeroize::Zeroizing;

use crate::{
    PrivacyError,
    input::Row,
    map::{Map, Owner},
    model::{Model, TableKind},
    subject::{
        evidence,
        person::{self, Digest},
    },
};

const ID_LEN: usize = 12;
const TAG_LEN: usize = 4;
const FACT_LEN: usize = TAG_LEN + 16;
const FACTS_MAX: usize = u8::MAX as usize;
/// Maximum number of values, such as names, that are noted of a row.
const VALUES_MAX: usize = 8;
/// Tags of the facts that are no identifiers. These have the [`tag`] of their column.
const VALUE: Tag = [0; TAG_LEN];
const KEY_AS_IDENTIFIER: Tag = [2; TAG_LEN];
/// Key of a row that has neither a primary key nor all its columns.
pub(super) const NO_KEY: Digest = 0;

pub(super) type NoteId = [u8; ID_LEN];
pub(super) type Tag = [u8; TAG_LEN];

/// Notes of the persons in a new delivery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveredPersons {
    database: Tag,
    /// Notes as in the file, but without ids and encryption.
    plain: Vec<u8>,
}

/// Hashes of one version of a delivered row.
#[derive(Clone, Default)]
pub(super) struct Note {
    pub(super) id: NoteId,
    pub(super) table: Tag,
    pub(super) key: Digest,
    pub(super) identifiers: Vec<(Tag, Digest)>,
    /// In the order of their columns.
    pub(super) values: Vec<Digest>,
    /// Stands in for the identifiers, if the row has shown none.
    pub(super) key_as_identifier: Option<Digest>,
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
            database: tag(database),
            plain: Vec::new(),
        }
    }

    #[must_use]
    pub fn path(home: &Path) -> PathBuf {
        home.join("delivery/persons")
    }

    /// Returns the length of a file without a torn note at its end.
    #[must_use]
    pub fn whole_len(bytes: &[u8]) -> usize {
        records(bytes).map(<[u8]>::len).sum()
    }

    /// Appends the notes that a hosted home lacks. Durable on return.
    pub fn add_to(self, home: &Home) -> io::Result<()> {
        if self.plain.is_empty() {
            return Ok(());
        }
        let cipher = Cipher::of(home);
        let (file, old) = lock(home.path())?;
        let mut known: HashSet<NoteId> = records(&old).map(id_of).collect();
        let mut new = Vec::new();
        for record in records(&self.plain) {
            let plain = &record[1 + ID_LEN..];
            let id = cipher.id(plain);
            if known.insert(id) {
                new.push(record[0]);
                new.extend(id);
                new.extend(cipher.apply(id, plain));
            }
        }
        if !new.is_empty() {
            let end = Self::whole_len(&old);
            if end < old.len() {
                file.set_len(end as u64)?;
            }
            file.write_all_at(&new, end as u64)?;
            file.sync_data()?;
        }
        if old.is_empty() {
            Disk::default().sync_dir(&home.path().join("delivery"))?;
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
        let table = row.table;
        let mut facts = vec![(tag(table.name()), NO_KEY)];
        for &column in columns.identifiers.iter().filter(|one| is_shown(**one)) {
            let name = tag(&table.columns[column].name);
            let forms = person::matching_identifiers(row, &[column])?;
            facts.extend(forms.into_iter().map(|one| (name, one)));
        }
        let has_identifier = facts.len() > 1;
        if let Some(telling) = &columns.values {
            if !has_identifier && table.primary.len() == 1 {
                let key = person::identifiers(row, &table.primary)?;
                facts.extend(key.into_iter().map(|one| (KEY_AS_IDENTIFIER, one)));
            }
            let shown = Vec::from_iter(telling.iter().copied().filter(|one| is_shown(*one)));
            let values = person::evidence(row, &shown)?.into_iter();
            facts.extend(values.take(VALUES_MAX).map(|one| (VALUE, one)));
        } else if !has_identifier {
            return Ok(());
        }
        if !table.primary.is_empty() || (0..table.columns.len()).all(&is_shown) {
            facts[0].1 = person::key(row)?;
        }
        facts.truncate(FACTS_MAX);
        self.plain.push(facts.len() as u8);
        self.plain.extend(NoteId::default());
        self.plain.extend(self.database);
        for (tag, digest) in facts {
            self.plain.extend(tag);
            self.plain.extend(digest.to_le_bytes());
        }
        Ok(())
    }
}

/// Passes each note of a database to `visit`. Reports damage only after the intact notes.
pub(super) fn read(home: &Path, database: &str, mut visit: impl FnMut(Note)) -> io::Result<()> {
    let bytes = fs::read(DeliveredPersons::path(home))?;
    let cipher =
        Cipher::of(&Home::open(home).map_err(|cause| io::Error::other(cause.to_string()))?);
    let database = tag(database);
    let mut result = Ok(());
    for record in records(&bytes) {
        let id = id_of(record);
        let plain = cipher.apply(id, &record[1 + ID_LEN..]);
        if cipher.id(&plain) != id {
            result = Err(io::Error::other("it is damaged"));
        } else if let Some(facts) = plain.strip_prefix(&database) {
            visit(Note::decode(id, facts));
        }
    }
    result
}

/// Writes the file of a home again without some notes, durably.
pub(super) fn remove(home: &Path, ids: &BTreeSet<NoteId>) -> io::Result<()> {
    let (_lock, bytes) = lock(home)?;
    let kept = Vec::from_iter(records(&bytes).filter(|record| !ids.contains(&id_of(record))));
    durable_file::replace(&DeliveredPersons::path(home), &kept.concat())
}

/// Hashes the name of a database, a table or a column. The result is odd, unlike the fixed tags.
pub(super) fn tag(name: &str) -> Tag {
    (xxh3_64(name.as_bytes()) as u32 | 1).to_le_bytes()
}

impl Note {
    pub(super) fn identifiers(&self) -> impl Iterator<Item = Digest> {
        self.identifiers.iter().map(|(_, digest)| *digest)
    }

    pub(super) fn has_any(&self, identifiers: &BTreeSet<Digest>) -> bool {
        self.identifiers().any(|one| identifiers.contains(&one))
    }

    fn decode(id: NoteId, facts: &[u8]) -> Self {
        let mut note = Self {
            id,
            ..Self::default()
        };
        for (at, &[a, b, c, d, ref digest @ ..]) in
            facts.as_chunks::<FACT_LEN>().0.iter().enumerate()
        {
            let digest = Digest::from_le_bytes(*digest);
            match [a, b, c, d] {
                table if at == 0 => {
                    note.table = table;
                    note.key = digest;
                }
                VALUE => note.values.push(digest),
                KEY_AS_IDENTIFIER => note.key_as_identifier = Some(digest),
                column => note.identifiers.push((column, digest)),
            }
        }
        note
    }
}

/// Keys of the notes in one home.
struct Cipher {
    ids: Zeroizing<[u8; 32]>,
    stream: Zeroizing<[u8; 32]>,
}

impl Cipher {
    fn of(home: &Home) -> Self {
        let derive = |purpose: &[u8]| {
            let key = home.node_key().derive_secret(purpose);
            Zeroizing::new(key.expect("the key of a node is an Ed25519 key"))
        };
        Self {
            ids: derive(b"souverain 1 ids of delivered persons"),
            stream: derive(b"souverain 1 notes of delivered persons"),
        }
    }

    fn id(&self, plain: &[u8]) -> NoteId {
        blake3::keyed_hash(&self.ids, plain)
            .as_bytes()
            .as_chunks()
            .0[0]
    }

    /// Encrypts or decrypts.
    fn apply(&self, id: NoteId, bytes: &[u8]) -> Vec<u8> {
        let mut result = vec![0; bytes.len()];
        blake3::Hasher::new_keyed(&self.stream)
            .update(&id)
            .finalize_xof()
            .fill(&mut result);
        for (mask, byte) in result.iter_mut().zip(bytes) {
            *mask ^= byte;
        }
        result
    }
}

/// Returns the locked file of a home, with its content.
fn lock(home: &Path) -> io::Result<(File, Vec<u8>)> {
    loop {
        let path = DeliveredPersons::path(home);
        let mut file = private_file()
            .read(true)
            .create(true)
            .truncate(false)
            .open(&path)?;
        rustix::io::retry_on_intr(|| {
            rustix::fs::flock(&file, rustix::fs::FlockOperation::LockExclusive)
        })?;
        // An erasure can have replaced the file meanwhile.
        if file.metadata()?.ino() == path.metadata()?.ino() {
            let mut bytes = Vec::new();
            file.read_to_end(&mut bytes)?;
            return Ok((file, bytes));
        }
    }
}

/// Splits a file into its notes. A crash can leave a part of one at the end, or zeros.
fn records(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    iter::from_fn(move || {
        let facts = usize::from(*bytes.first()?);
        let (record, rest) = bytes.split_at_checked(1 + ID_LEN + TAG_LEN + facts * FACT_LEN)?;
        if facts == 0 && bytes.iter().all(|byte| *byte == 0) {
            return None;
        }
        bytes = rest;
        Some(record)
    })
}

fn id_of(record: &[u8]) -> NoteId {
    record[1..].as_chunks().0[0]
}
