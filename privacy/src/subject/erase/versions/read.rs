//! Collects the notes that can concern a person, and compares them with the present rows.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{
    Trail,
    candidate::{Candidate, Layout},
};
use crate::{
    PrivacyError,
    input::Row,
    subject::{
        erase::{
            Addressee,
            delivered::{self, NO_KEY, Note, Tag, tag},
            known::{Known, Version, has_name_in},
        },
        evidence,
        found::Found,
        map::TableRule,
        person::{self, Digest, KnownRow},
        search::{Search, all_columns},
    },
};

/// Numbers of other persons whose notes show that columns were renamed.
const WITNESSES_MIN: usize = 2;
const WITNESSES_MAX: usize = 16;

impl<'a> Trail<'a> {
    /// Reads the notes that can concern the person. `found` is the result of `search`.
    pub(in crate::subject::erase) fn read(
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
            of_accounts: BTreeSet::new(),
            is_limited: search.tenants.is_limited(),
        };
        let mut leads = trail.leads();
        loop {
            trail.read_notes(search, addressees, &leads);
            let count = leads.len();
            leads.extend(trail.leads());
            if leads.len() == count {
                break;
            }
        }
        for at in trail.positions(|one| trail.is_contradicted(one)) {
            let one = &mut trail.candidates[at];
            one.has_old_columns = has_old_columns(search, one)?;
        }
        trail.read_rows(search, found)?;
        Ok(trail)
    }

    /// Returns the keys, identifiers and values that can lead to more notes.
    fn leads(&self) -> BTreeSet<Digest> {
        let mut leads = self.known.identifiers.clone();
        for one in &self.known.versions {
            leads.insert(one.key);
            leads.extend(one.row.identifiers.iter().chain(&one.row.values));
        }
        for Candidate { note, layout, .. } in &self.candidates {
            leads.insert(note.key);
            if layout.has_persons || (layout.is_gone && note.identifiers.len() == 1) {
                leads.extend(note.identifiers());
            }
            if self.known.has_key(note.key) || note.has_any(&self.known.identifiers) {
                leads.extend(&note.values);
            }
        }
        leads.remove(&NO_KEY);
        leads
    }

    fn read_notes(
        &mut self,
        search: &Search<'_>,
        addressees: &[&'a Addressee],
        leads: &BTreeSet<Digest>,
    ) {
        let tables = BTreeMap::from_iter(
            search
                .schema
                .user_tables()
                .map(|one| (tag(one.name()), one)),
        );
        let plain = plain_columns(search);
        self.candidates.clear();
        for &addressee in addressees {
            let read = delivered::read(&addressee.home, &addressee.database, |mut note| {
                let table = tables.get(&note.table);
                let is_wanted = |note: &Note| {
                    leads.contains(&note.key)
                        || note.has_any(leads)
                        || (table.is_none() && has_name_in(&note.values, leads))
                };
                if !is_wanted(&note) {
                    return;
                }
                let layout = if let Some(table) = table {
                    Layout::apply(search, table, &mut note)
                } else {
                    note.identifiers
                        .retain(|(column, _)| !plain.contains(column));
                    Layout::of_gone(search, &note)
                };
                if is_wanted(&note) {
                    self.candidates.push(Candidate {
                        addressee,
                        note,
                        layout,
                        is_hers: false,
                        is_of_other: false,
                        living: None,
                        has_old_columns: false,
                    });
                }
            });
            self.unread
                .extend(read.err().map(|cause| (addressee.home.clone(), cause)));
        }
    }

    fn is_contradicted(&self, one: &Candidate<'_>) -> bool {
        let differs = |other: &Version| {
            other.key == one.note.key
                && one.note.has_any(&other.row.identifiers)
                && other.contradicts(&one.note.values)
        };
        one.layout.is_key_reused
            && one.layout.has_persons
            && (self.known.versions.iter().any(differs)
                || self.candidates.iter().any(|other| {
                    other.note.key == one.note.key && differs(&Version::from(&other.note))
                }))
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
            search.input.rows(table, &all_columns(table), |row| {
                let key = person::key(row)?;
                if !keys.contains(&key) {
                    return Ok(());
                }
                let place = (table.index, row.number);
                if found
                    .own
                    .contains(found.graph.rows[table.index].start + row.number)
                {
                    self.erased.insert(key);
                } else if found.person.has_key(table.name(), key) {
                    self.spared.insert(key);
                } else if !search.tenants.is_foreign(place)? {
                    // A tenant must not learn by its request that an account lives on elsewhere.
                    let may_name = !self.is_limited || search.tenants.claims(place)?.own;
                    self.compare(row, rule, may_name)?;
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Compares a row that the erasure has not found with the notes that have its key.
    fn compare(
        &mut self,
        row: Row<'_>,
        rule: &TableRule,
        may_name: bool,
    ) -> Result<(), PrivacyError> {
        let other = version_of(row, rule)?;
        for &column in &rule.via {
            if row.value(column)?.is_some() {
                self.of_accounts.insert(other.key);
            }
        }
        for one in self
            .candidates
            .iter_mut()
            .filter(|one| one.note.key == other.key)
        {
            let is_known = self
                .known
                .versions
                .iter()
                .any(|known| known.key == other.key && one.continues(known));
            one.is_of_other = !is_known && one.continues(&other);
            let may_be_same = one.note.has_any(&other.row.identifiers)
                || one
                    .note
                    .values
                    .iter()
                    .any(|value| other.row.values.contains(value))
                || (one.layout.has_persons && !one.layout.is_key_reused);
            if may_name && may_be_same {
                one.living = Some(name_of(row, rule)?);
            }
        }
        Ok(())
    }
}

fn version_of(row: Row<'_>, rule: &TableRule) -> Result<Version, PrivacyError> {
    let telling = evidence::columns(row.table, &rule.identifiers);
    let known = KnownRow {
        identifiers: person::identifiers(row, &rule.identifiers)?,
        values: BTreeSet::from_iter(person::evidence(row, &telling)?),
        evidence: BTreeSet::new(),
    };
    Ok(Version {
        key: person::key(row)?,
        has_values: known.values.len() > known.identifiers.len(),
        row: known,
    })
}

/// Names a row as `subject erase` takes it, if its key is a number or a UUID. Other keys can be personal data.
fn name_of(row: Row<'_>, rule: &TableRule) -> Result<String, PrivacyError> {
    if let [column] = row.table.primary[..]
        && !rule.identifiers.contains(&column)
        && let Some(key) = row.value(column)?
        && key
            .text
            .chars()
            .all(|one| one.is_ascii_hexdigit() || one == '-')
    {
        return Ok(format!("`{}={}`", row.table.label(column), key.text));
    }
    Ok(format!("`{}.COLUMN=VALUE`", row.table.name()))
}

/// Returns the names of the columns in personal tables that are nowhere identifiers, such as the address of a manager.
fn plain_columns(search: &Search<'_>) -> BTreeSet<Tag> {
    let mut all = BTreeSet::new();
    let mut identifiers = BTreeSet::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        if let Some(rule) = rule {
            all.extend(table.columns.iter().map(|one| tag(&one.name)));
            identifiers.extend(
                rule.identifiers
                    .iter()
                    .map(|&at| tag(&table.columns[at].name)),
            );
        }
    }
    &all - &identifiers
}

/// Returns true if all persons that were noted at the time of a note seem to have other names now.
fn has_old_columns(search: &mut Search<'_>, one: &Candidate<'_>) -> Result<bool, PrivacyError> {
    let mut witnesses = VecDeque::<Note>::new();
    let mut is_past = false;
    let mut is_done = false;
    let read = delivered::read(&one.addressee.home, &one.addressee.database, |note| {
        is_past |= note.id == one.note.id;
        if note.table != one.note.table || note.key == one.note.key {
            return;
        }
        if !is_past {
            witnesses.push_front(note);
            witnesses.truncate(WITNESSES_MAX);
        } else if !is_done {
            // A second version can be the first with the new columns, so nothing after it counts.
            is_done = witnesses.len() == WITNESSES_MAX
                || witnesses.iter().any(|other| other.key == note.key);
            witnesses.extend((!is_done).then_some(note));
        }
    });
    let mut verdicts = Vec::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let Some(rule) = rule
            .as_ref()
            .filter(|_| tag(table.name()) == one.note.table)
        else {
            continue;
        };
        search.input.rows(table, &all_columns(table), |row| {
            let key = person::key(row)?;
            if let Some(note) = witnesses.iter().find(|note| note.key == key) {
                let now = version_of(row, rule)?;
                if note.has_any(&now.row.identifiers) {
                    verdicts.push(!has_name_in(&note.values, &now.row.values));
                }
            }
            Ok(())
        })?;
    }
    Ok(read.is_ok() && verdicts.len() >= WITNESSES_MIN && !verdicts.contains(&false))
}
