//! Remembers which persons the deliveries of a tenant have shown, in `delivery/persons` of its hosted home.
//!
//! The server cannot decrypt deliveries, and the present rows do not say who has left a tenant, or had another name. So the
//! [`file`] has a *note* for each version of a row: the tag of the database (4 bytes), and for each fact a tag (4) and a digest (16).
//! The first fact has the table and the key; the second has the id of the [`Shape`] and the bare key.
//!
//! A record with only one fact is a *departure*: a later delivery lacked the reusable key of a note. The fact has a tag of that
//! delivery, and the id of the note.

mod file;
mod format1;

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use snapshot::home::Home;
use store::backing;
use xxhash_rust::xxh3::xxh3_64;

use self::file::{Cipher, HEADER, LockedFile, id_of, records};
use super::{
    Addressee,
    shape::{Kind, PersonColumns, Shape, Shapes, Value, bare_key},
};
use crate::finding::person::{self, Digest};
use owners::{PrivacyError, input::Row, person_columns::PersonRows, tenant::TenantSource};

const ID_LEN: usize = 16;
const TAG_LEN: usize = 4;
const FACT_LEN: usize = TAG_LEN + 16;
const FACTS_MAX: usize = u8::MAX as usize;
/// Maximum number of values, such as names, that are noted of a row.
const VALUES_MAX: usize = 8;
/// Number of values that stand for the name in a row without one.
pub(super) const NAME_VALUES: usize = 2;
/// Tag of a fact. An identifier has the [`tag`] of its column, and a value its kind and the hash of its text.
const KEY_AS_IDENTIFIER: Tag = [2; TAG_LEN];
/// Key of a row that has neither a primary key nor all its columns.
pub(super) const NO_KEY: Digest = 0;

pub(super) type NoteId = [u8; ID_LEN];
pub(super) type Tag = [u8; TAG_LEN];

/// Notes of the persons in a new delivery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveredPersons {
    database: Tag,
    /// Records as in the file, but without ids and encryption.
    plain: Vec<u8>,
    shapes: Vec<(u32, Shape)>,
    /// Names of the delivered tables, also of those without rows.
    tables: Vec<String>,
    /// Delivered tables whose keys can be reused, also those without rows.
    reusing: BTreeSet<Tag>,
}

/// Hashes of one version of a delivered row.
#[derive(Clone, Default)]
pub(super) struct Note {
    pub(super) id: NoteId,
    pub(super) table: Tag,
    pub(super) key: Digest,
    pub(super) identifiers: Vec<(Tag, Digest)>,
    /// In the order of their kinds.
    pub(super) values: Vec<Value>,
    pub(super) shape: Arc<Shape>,
    pub(super) bare_key: u64,
    /// First later delivery that lacked the key. Between versions that differ in this, the key can have changed hands.
    pub(super) departure: Option<Tag>,
    /// Stands in for the identifiers, if the row has shown none.
    pub(super) key_as_identifier: Option<Digest>,
}

impl DeliveredPersons {
    /// Reads the selected rows that name persons.
    pub fn of(source: &mut TenantSource<'_>) -> Result<Self, PrivacyError> {
        let mut found = Self {
            database: tag(&source.database_name()),
            ..Self::default()
        };
        source.read_persons(&mut found)?;
        Ok(found)
    }

    /// Returns the tables of the notes. A home must store them before the notes.
    #[must_use]
    pub fn shapes(&self) -> Shapes {
        let tables = self.shapes.iter().map(|(_, shape)| shape.table.clone());
        Shapes {
            arrivals: self.tables.iter().map(|name| (name.clone(), 0)).collect(),
            by_id: self.shapes.iter().cloned().collect(),
            together: (self.shapes.len() > 1)
                .then(|| tables.collect())
                .into_iter()
                .collect(),
        }
    }

    #[must_use]
    pub fn path(home: &Path) -> PathBuf {
        home.join("delivery/persons")
    }

    /// Returns false only if a home certainly has no notes.
    pub(super) fn may_exist(home: &Path) -> bool {
        backing::visit(home)
            .and_then(|_visit| Self::path(home).try_exists())
            .unwrap_or(true)
    }

    /// Returns the length of the records of a file, without a torn one at their end.
    #[must_use]
    pub fn whole_len(bytes: &[u8]) -> usize {
        records(bytes).map(<[u8]>::len).sum()
    }

    /// Appends the notes that a hosted home lacks. Durable on return.
    pub fn add_to(self, home: &Home) -> io::Result<()> {
        if self.plain.is_empty()
            && (self.reusing.is_empty() || !Self::path(home.path()).try_exists()?)
        {
            return Ok(());
        }
        let mut cipher = Cipher::of(home);
        let file = LockedFile::open(home)?;
        let old = file.records();
        let mut is_delivered: HashMap<NoteId, bool> =
            records(old).map(|one| (id_of(one), false)).collect();
        let mut new = Vec::new();
        for record in records(&self.plain) {
            let record = cipher.seal(&record[1 + ID_LEN..]);
            if is_delivered.insert(id_of(&record), true).is_none() {
                new.extend(record);
            }
        }
        if !self.reusing.is_empty() {
            let earlier = records(old).filter(|one| !is_delivered[&id_of(one)]);
            // The length grows with each departure, and so tells the deliveries apart.
            let delivery = (old.len() as u32).to_le_bytes();
            for id in self.departed(&mut cipher, earlier) {
                new.extend(cipher.seal(&[&self.database[..], &delivery, &id].concat()));
            }
        }
        file.append(&new)
    }

    /// Returns those of some `earlier` notes whose reusable keys this delivery is the first to lack.
    fn departed<'r>(
        &self,
        cipher: &mut Cipher,
        earlier: impl Iterator<Item = &'r [u8]>,
    ) -> Vec<NoteId> {
        let mut open = HashMap::new();
        for record in earlier {
            if let Some((note, _)) = cipher.departure(record) {
                open.remove(&note);
            } else if let Some(plain) = cipher.open(record)
                && let Some(facts) = plain.strip_prefix(&self.database)
                && let Some(key) = facts.first_chunk::<FACT_LEN>()
                && self.reusing.contains(&key[..TAG_LEN])
            {
                open.insert(id_of(record), *key);
            }
        }
        if !open.is_empty() {
            let keys: HashSet<&[u8]> = records(&self.plain)
                .map(|one| &one[1 + ID_LEN + TAG_LEN..][..FACT_LEN])
                .collect();
            open.retain(|_, key| !keys.contains(&key[..]));
        }
        open.into_keys().collect()
    }
}

impl PersonRows for DeliveredPersons {
    fn add_table(&mut self, columns: &PersonColumns, has_rows: bool) {
        let shape = &columns.shape;
        self.tables.push(shape.table.clone());
        self.reusing
            .extend(shape.is_key_reused.then(|| tag(&shape.table)));
        self.shapes
            .extend(has_rows.then(|| (columns.shape_id, shape.clone())));
    }

    fn add_row(
        &mut self,
        columns: &PersonColumns,
        row: Row<'_>,
        is_shown: impl Fn(usize) -> bool,
    ) -> Result<(), PrivacyError> {
        let table = row.table;
        let mut facts = vec![
            (tag(table.name()), NO_KEY),
            (columns.shape_id.to_le_bytes(), bare_key(row)?.into()),
        ];
        for &column in columns.identifiers.iter().filter(|one| is_shown(**one)) {
            let name = tag(&table.columns[column].name);
            let forms = person::matching_identifiers(row, &[column])?;
            facts.extend(forms.into_iter().map(|one| (name, one)));
        }
        let has_identifier = facts.len() > 2;
        if let Some(telling) = &columns.values {
            if !has_identifier && table.primary.len() == 1 {
                let key = person::identifiers(row, &table.primary)?;
                facts.extend(key.into_iter().map(|one| (KEY_AS_IDENTIFIER, one)));
            }
            let shown = telling.iter().filter(|(_, column)| is_shown(*column));
            let values =
                shown.filter_map(|&(kind, column)| Value::read(row, column, kind).transpose());
            for value in values.take(VALUES_MAX) {
                let Value { kind, digest, text } = value?;
                facts.push(([kind as u8, text[0], text[1], text[2]], digest));
            }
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
pub(super) fn read(addressee: &Addressee, mut visit: impl FnMut(Note)) -> io::Result<()> {
    let _visit = backing::visit(&addressee.home)?;
    let stored = fs::read(DeliveredPersons::path(&addressee.home))?;
    let home = open_home(&addressee.home)?;
    let bytes = match stored.strip_prefix(HEADER) {
        Some(bytes) => bytes.to_vec(),
        None => format1::convert(&home, &stored),
    };
    let mut cipher = Cipher::of(&home);
    let database = tag(&addressee.database);
    let departures: HashMap<_, _> = records(&bytes)
        .filter_map(|one| cipher.departure(one))
        .collect();
    let shapes = addressee.reach.shapes.by_id.iter();
    let shapes = shapes
        .map(|(id, shape)| (id.to_le_bytes(), Arc::new(shape.clone())))
        .collect();
    let mut result = Ok(());
    for record in records(&bytes) {
        let id = id_of(record);
        let Some(plain) = cipher.open(record) else {
            result = Err(io::Error::other("it is damaged"));
            continue;
        };
        if let Some(facts) = plain.strip_prefix(&database)
            && facts.len() > FACT_LEN
        {
            if let Some(mut note) = Note::decode(id, facts, &shapes) {
                note.departure = departures.get(&id).copied();
                visit(note);
            } else {
                result = Err(io::Error::other(
                    "reach.json beside it lacks one of its tables",
                ));
            }
        }
    }
    result
}

/// Writes the file of a home again without some notes, durably.
pub(super) fn remove(home: &Path, ids: &BTreeSet<NoteId>) -> io::Result<()> {
    let home = open_home(home)?;
    let (file, mut cipher) = (LockedFile::open(&home)?, Cipher::of(&home));
    let kept = records(file.records()).filter(|record| {
        let departed = cipher.departure(record).map(|(note, _)| note);
        !ids.contains(&departed.unwrap_or(id_of(record)))
    });
    file.replace(&Vec::from_iter(kept).concat())
}

fn open_home(path: &Path) -> io::Result<Home> {
    Home::open(path).map_err(|cause| io::Error::other(cause.to_string()))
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

    pub(super) fn digests(&self) -> impl Iterator<Item = Digest> {
        self.values.iter().map(|value| value.digest)
    }

    /// Returns the values that are a name, or else the first ones.
    pub(super) fn name(&self) -> &[Value] {
        match self
            .values
            .partition_point(|value| value.kind <= Kind::PartOfName)
        {
            0 => &self.values[..self.values.len().min(NAME_VALUES)],
            count => &self.values[..count],
        }
    }

    pub(super) fn has_name_in(&self, digests: &BTreeSet<Digest>) -> bool {
        !self.values.is_empty() && self.name().iter().all(|one| digests.contains(&one.digest))
    }

    /// Returns the names of the columns in which the row has identifiers.
    pub(super) fn identity_columns(&self) -> Vec<String> {
        let mut names = self.shape.identifiers.clone();
        names.retain(|name| self.identifiers.iter().any(|(own, _)| *own == tag(name)));
        names
    }

    fn decode(id: NoteId, facts: &[u8], shapes: &HashMap<Tag, Arc<Shape>>) -> Option<Self> {
        let facts = facts.as_chunks::<FACT_LEN>().0.iter();
        let mut facts =
            facts.map(|&[a, b, c, d, digest @ ..]| ([a, b, c, d], Digest::from_le_bytes(digest)));
        let (table, key) = facts.next()?;
        let (shape, bare_key) = facts.next()?;
        let mut note = Self {
            id,
            table,
            key,
            shape: Arc::clone(shapes.get(&shape)?),
            bare_key: bare_key as u64,
            ..Self::default()
        };
        for (tag, digest) in facts {
            let [kind, text @ ..] = tag;
            if let Some(kind) = Kind::decode(kind) {
                note.values.push(Value { kind, digest, text });
            } else if tag == KEY_AS_IDENTIFIER {
                note.key_as_identifier = Some(digest);
            } else {
                note.identifiers.push((tag, digest));
            }
        }
        Some(note)
    }
}
