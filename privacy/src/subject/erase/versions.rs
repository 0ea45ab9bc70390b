//! Decides which versions of delivered rows are the person's. Keys are reused and addresses change hands, so neither is enough.
//!
//! The search begins with her present rows. Each version that continues a known one becomes known too, whichever tenant has it.
//! A version with only her key or her identifier stays *in doubt*: its tenant learns nothing, and the operator decides.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
};

use tables::schema::Table;

use super::{
    Addressee,
    delivered::{self, NO_KEY, Note, NoteId, tag},
    known::{Known, Version},
    withheld::may_be_reused,
};
use crate::{
    PrivacyError,
    subject::{
        evidence,
        found::Found,
        person::{self, Digest, KnownRow},
        search::{Search, all_columns},
    },
};

/// Number of values that outweigh another address under a reusable key. A namesake has the first two.
const VALUES_NEEDED: usize = 3;

/// Result for one hosted home.
#[derive(Default)]
pub(super) struct Shown {
    pub(super) rows: Vec<Note>,
    pub(super) identifiers: BTreeSet<Digest>,
    /// Keys and identifiers of the rows in doubt.
    pub(super) doubts: BTreeSet<(Digest, Vec<Digest>)>,
    /// Notes that the home no longer needs once it has the erasure.
    pub(super) obsolete: BTreeSet<NoteId>,
}

/// Search for one person in the notes of some homes.
pub(super) struct Trail<'a> {
    pub(super) known: Known,
    pub(super) unread: BTreeMap<PathBuf, io::Error>,
    candidates: Vec<Candidate<'a>>,
    /// Keys of the rows that the erasure takes from the database.
    erased: BTreeSet<Digest>,
    /// Keys of her rows that stay for other tenants.
    spared: BTreeSet<Digest>,
    is_limited: bool,
    /// False if only identifiers of her were known at the start.
    has_rows: bool,
}

/// Note with a key or an identifier of the person.
#[derive(Clone)]
struct Candidate<'a> {
    addressee: &'a Addressee,
    note: Note,
    layout: Layout,
    is_hers: bool,
    /// The row lives on, and the erasure has not found it.
    is_of_other: bool,
}

/// Properties of a table. The default is for one that no longer exists.
#[derive(Clone, Copy, Default)]
struct Layout {
    /// False if rows only mention persons, as orders do.
    has_persons: bool,
    has_values: bool,
    is_key_reused: bool,
    /// The key says nothing that the identifier does not say.
    is_key_natural: bool,
}

impl<'a> Trail<'a> {
    /// Reads the notes that can concern the person. `found` is the result of `search`.
    pub(super) fn read(
        search: &mut Search<'_>,
        found: &Found,
        addressees: &[&'a Addressee],
        known: Known,
    ) -> Result<Self, PrivacyError> {
        let mut trail = Self {
            has_rows: !known.versions.is_empty(),
            known,
            unread: BTreeMap::new(),
            candidates: Vec::new(),
            erased: BTreeSet::new(),
            spared: BTreeSet::new(),
            is_limited: search.tenants.is_limited(),
        };
        let mut keys = BTreeSet::from_iter(trail.known.versions.iter().map(|one| one.key));
        trail.read_notes(search, addressees, &keys);
        let count = keys.len();
        keys.extend(trail.candidates.iter().map(|one| one.note.key));
        let is_new = |digest| !trail.known.identifiers.contains(&digest);
        if keys.len() > count
            || trail
                .candidates
                .iter()
                .any(|one| one.note.identifiers().any(is_new))
        {
            trail.read_notes(search, addressees, &keys);
        }
        trail.read_rows(search, found)?;
        Ok(trail)
    }

    /// Decides about each note. `is_fully_known` is false if an earlier run has erased rows of which nothing is known now.
    pub(super) fn follow(&mut self, is_fully_known: bool) -> BTreeMap<PathBuf, Shown> {
        self.spread();
        if is_fully_known && !self.known.versions.iter().any(|one| one.has_values) {
            self.trust_identifiers(self.is_limited && !self.has_rows);
        }
        for at in self.positions(|one| one.addressee.is_confirmed && self.is_in_doubt(one)) {
            self.accept(at);
        }
        self.spread();
        let is_rival = |other: &&Candidate<'_>| {
            !other.is_hers && (other.is_of_other || self.is_in_doubt(other))
        };
        let rivals = Vec::from_iter(self.candidates.iter().filter(is_rival));
        let mut homes = BTreeMap::<PathBuf, Shown>::new();
        for one in self.candidates.iter().filter(|one| !self.is_stranger(one)) {
            let shown = homes.entry(one.addressee.home.clone()).or_default();
            self.judge(one, &rivals, shown);
        }
        if self.is_limited && !self.has_rows {
            // The entry has the identifier of the request, which finds these rows by itself.
            for shown in homes.values_mut() {
                if shown
                    .rows
                    .iter()
                    .all(|note| note.has_any(&self.known.identifiers))
                {
                    shown.rows.clear();
                }
            }
        }
        homes
    }

    fn read_notes(
        &mut self,
        search: &Search<'_>,
        addressees: &[&'a Addressee],
        keys: &BTreeSet<Digest>,
    ) {
        let tables = BTreeMap::from_iter(
            search
                .schema
                .user_tables()
                .map(|one| (tag(one.name()), one)),
        );
        let mut identifiers = self.known.identifiers.clone();
        // Her rows in other tables can have her earlier addresses.
        let earlier = self.candidates.drain(..);
        identifiers.extend(
            earlier
                .flat_map(|one| one.note.identifiers)
                .map(|(_, digest)| digest),
        );
        for &addressee in addressees {
            let read = delivered::read(&addressee.home, &addressee.database, |mut note| {
                let has_key = note.key != NO_KEY && keys.contains(&note.key);
                if !has_key && !note.has_any(&identifiers) {
                    return;
                }
                let layout = match tables.get(&note.table) {
                    Some(table) => Layout::apply(search, table, &mut note),
                    None => Layout::default(),
                };
                self.candidates.push(Candidate {
                    addressee,
                    note,
                    layout,
                    is_hers: false,
                    is_of_other: false,
                });
            });
            self.unread
                .extend(read.err().map(|cause| (addressee.home.clone(), cause)));
        }
    }

    /// Looks up the present rows that have the keys of the candidates.
    fn read_rows(&mut self, search: &mut Search<'_>, found: &Found) -> Result<(), PrivacyError> {
        let keys = BTreeSet::from_iter(self.candidates.iter().map(|one| one.note.key));
        let tables = BTreeSet::from_iter(self.candidates.iter().map(|one| one.note.table));
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            let Some(rule) = rule
                .as_ref()
                .filter(|_| tables.contains(&tag(table.name())))
            else {
                continue;
            };
            let telling = evidence::columns(table, &rule.identifiers);
            search.input.rows(table, &all_columns(table), |row| {
                let key = person::key(row)?;
                if !keys.contains(&key) {
                    return Ok(());
                }
                if found
                    .own
                    .contains(found.graph.rows[table.index].start + row.number)
                {
                    self.erased.insert(key);
                } else if found.person.has_key(table.name(), key) {
                    self.spared.insert(key);
                } else if !search.tenants.is_foreign((table.index, row.number))? {
                    let row = KnownRow {
                        identifiers: person::identifiers(row, &rule.identifiers)?,
                        values: BTreeSet::from_iter(person::evidence(row, &telling)?),
                        evidence: BTreeSet::new(),
                    };
                    let other = Version {
                        key,
                        row,
                        has_values: true,
                    };
                    for one in self.candidates.iter_mut().filter(|one| one.note.key == key) {
                        let is_known = self
                            .known
                            .versions
                            .iter()
                            .any(|known| known.key == key && one.continues(known));
                        one.is_of_other = !is_known && one.continues(&other);
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    fn positions(&self, is_wanted: impl Fn(&Candidate<'a>) -> bool) -> Vec<usize> {
        (0..self.candidates.len())
            .filter(|&at| is_wanted(&self.candidates[at]))
            .collect()
    }

    fn accept(&mut self, at: usize) {
        let one = &mut self.candidates[at];
        one.is_hers = true;
        self.known.versions.push(Version {
            key: one.note.key,
            row: KnownRow::from(&one.note),
            has_values: !one.note.values.is_empty(),
        });
    }

    /// Accepts the notes that continue a known version, until there are no more.
    fn spread(&mut self) {
        loop {
            let next = self.positions(|one| {
                one.layout.has_persons && !one.is_hers && !one.is_of_other && self.is_proven(one)
            });
            if next.is_empty() {
                return;
            }
            next.into_iter().for_each(|at| self.accept(at));
        }
    }

    fn is_proven(&self, one: &Candidate<'_>) -> bool {
        let note = &one.note;
        self.known.versions.iter().any(|known| {
            let has_key = known.key == note.key && note.key != NO_KEY;
            let agrees = !note.values.is_empty() && known.has_all(&note.values);
            let unique = note.values.iter().filter(|value| known.row.evidence.contains(value));
            (has_key && one.continues(known))
                || (agrees && note.has_any(&self.known.identifiers))
                // Within one tenant, this is enough for each restore too.
                || (has_key && agrees && unique.count() >= 2 && self.hers_in(&one.addressee.home).any(|own| own.key == note.key))
        })
    }

    /// Lets the identifiers alone decide, unless the notes show several holders. With `is_forced`, they do even then.
    fn trust_identifiers(&mut self, is_forced: bool) {
        let named = self
            .positions(|one| one.layout.has_persons && one.note.has_any(&self.known.identifiers));
        let fullest = named
            .iter()
            .max_by_key(|&&at| self.candidates[at].note.values.len());
        let Some(&fullest) = fullest else {
            return;
        };
        let candidates = self.candidates.clone();
        let count = self.known.versions.len();
        self.accept(fullest);
        self.spread();
        let fits =
            |one: &Candidate<'_>| !one.is_of_other && (one.is_hers || one.note.values.is_empty());
        if is_forced || named.iter().all(|&at| fits(&self.candidates[at])) {
            named.into_iter().for_each(|at| self.accept(at));
            self.spread();
        } else {
            self.candidates = candidates;
            self.known.versions.truncate(count);
        }
    }

    fn hers_in(&self, home: &Path) -> impl Iterator<Item = &Note> {
        let own = self
            .candidates
            .iter()
            .filter(move |one| one.is_hers && one.addressee.home == home);
        own.map(|one| &one.note)
    }

    /// Returns true for a version of another living row. Without rows, the request can name that person by an earlier address.
    fn is_stranger(&self, one: &Candidate<'_>) -> bool {
        one.is_of_other && (self.has_rows || !one.note.has_any(&self.known.identifiers))
    }

    fn is_in_doubt(&self, one: &Candidate<'_>) -> bool {
        if one.is_hers || !one.layout.has_persons || self.is_stranger(one) {
            false
        } else if one.note.has_any(&self.known.identifiers) {
            // Without values, a row says no more than one that mentions her.
            one.layout.has_values
        } else {
            self.known.has_key(one.note.key)
        }
    }

    /// Adds a note to the result for its home. `rivals` are the rows that can be those of other persons.
    fn judge(&self, one: &Candidate<'_>, rivals: &[&Candidate<'_>], shown: &mut Shown) {
        let Candidate {
            addressee, note, ..
        } = one;
        let all = BTreeSet::from_iter(note.identifiers());
        let named = &all & &self.known.identifiers;
        let is_here = |other: &Candidate<'_>| other.addressee.home == addressee.home;
        let is_contested = rivals.iter().any(|other| other.note.has_any(&named));
        let is_contested_here = rivals
            .iter()
            .any(|other| is_here(other) && other.note.has_any(&named));
        let has_her = || self.hers_in(&addressee.home).any(|own| own.has_any(&all));
        let is_erased = self.erased.contains(&note.key);
        let is_in_doubt = if one.is_hers {
            // A restore takes a row without identifiers if any one value agrees.
            all.is_empty()
                && rivals.iter().any(|other| {
                    is_here(other)
                        && other.note.key == note.key
                        && other
                            .note
                            .values
                            .iter()
                            .any(|value| note.values.contains(value))
                })
        } else {
            let may_name_other = is_contested_here || (is_contested && !is_erased && !has_her());
            self.is_in_doubt(one) || (may_name_other && !addressee.is_confirmed)
        };
        if is_in_doubt {
            shown.doubts.insert((note.key, Vec::from_iter(all)));
            return;
        }
        // A row that mentions two persons keeps its note for the other one.
        let is_only_hers = note.identifiers.iter().all(|(column, _)| {
            note.identifiers
                .iter()
                .any(|(own, digest)| own == column && named.contains(digest))
        });
        let is_obsolete =
            one.is_hers || (!all.is_empty() && is_only_hers) || (is_erased && has_her());
        let reach = &addressee.reach;
        let may_stay = self.spared.contains(&note.key)
            || reach.has_foreign_rows
            || reach.shared.iter().any(|name| tag(name) == note.table);
        if is_obsolete && !(self.is_limited && may_stay) {
            shown.obsolete.insert(note.id);
        }
        shown.rows.extend(one.is_hers.then(|| note.clone()));
        // A restore finds her row by its key. The identifier could take a rival too, but it makes a natural key need all values.
        if !one.is_hers || note.key == NO_KEY || one.layout.is_key_natural == is_contested_here {
            shown.identifiers.extend(named);
        }
    }
}

impl Candidate<'_> {
    /// Returns true if a version with the same key is one of the same row.
    fn continues(&self, known: &Version) -> bool {
        let values = &self.note.values;
        if !self.layout.has_persons {
            false
        } else if self.layout.is_key_natural {
            known.has_all(values)
        } else if self.note.has_any(&known.row.identifiers) {
            true
        } else if !self.layout.is_key_reused {
            values.is_empty() || values.iter().any(|value| known.row.values.contains(value))
        } else if !self.note.identifiers.is_empty() {
            values
                .get(..VALUES_NEEDED)
                .is_some_and(|first| known.has_all(first))
        } else if values.is_empty() {
            known.row.values.is_empty() && known.row.identifiers.is_empty()
        } else {
            known.has_all(values)
        }
    }
}

impl Layout {
    /// Returns the layout of the table of a note. Drops the addresses that the map takes for no identifiers, such as a manager's.
    fn apply(search: &Search<'_>, table: &Table, note: &mut Note) -> Self {
        let rule = search.map.rules[table.index].as_ref();
        let is_identifier =
            |column: &usize| rule.is_some_and(|rule| rule.identifiers.contains(column));
        note.identifiers.retain(|(name, _)| {
            let column = table.columns.iter().position(|one| tag(&one.name) == *name);
            column.as_ref().is_none_or(is_identifier)
        });
        Self {
            has_persons: rule.is_some_and(|rule| rule.via.is_empty()),
            has_values: !evidence::columns(table, &[]).iter().all(is_identifier),
            is_key_reused: table
                .primary
                .iter()
                .any(|&column| may_be_reused(&search.schema, table, column)),
            is_key_natural: table.primary.iter().any(is_identifier),
        }
    }
}
