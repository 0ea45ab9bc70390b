//! Collects the notes that can concern a person, and compares them with the present rows.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Trail,
    candidate::{Candidate, Layout},
    lineage::Lineage,
};
use crate::{
    answers::erase::{
        Addressee,
        delivered::{self, NO_KEY, Note, Tag, tag},
        known::{Known, Version},
        list::database_name,
        shape::{Kind, bare_key},
    },
    evidence,
    finding::{
        found::Found,
        map::TableRule,
        person::{self, Digest},
        search::{Search, all_columns},
    },
};
use owners::{PrivacyError, input::Row};

/// Number of times that the search goes on from the bare keys of its notes. Most lead to strangers, and theirs to more.
const BARE_KEY_ROUNDS: usize = 2;

impl<'a> Trail<'a> {
    /// Reads the notes that can concern the person. `found` is the result of `search`.
    pub(in crate::answers::erase) fn read(
        search: &mut Search<'_>,
        found: &Found,
        addressees: &[&'a Addressee],
        known: Known,
    ) -> Result<Self, PrivacyError> {
        let mut trail = Self {
            has_rows: !known.versions.is_empty(),
            known,
            lineage: Lineage::read(search, addressees)?,
            unread: BTreeMap::new(),
            candidates: Vec::new(),
            erased: BTreeSet::new(),
            spared: BTreeSet::new(),
            of_accounts: BTreeSet::new(),
            is_limited: search.tenants.is_limited(),
        };
        trail.complete_versions(search, found)?;
        let mut leads = trail.leads();
        let mut keys = BTreeSet::from_iter(trail.known.versions.iter().map(|one| one.bare_key));
        let mut rounds = if trail.lineage.has_changed {
            BARE_KEY_ROUNDS
        } else {
            0
        };
        loop {
            trail.read_notes(search, addressees, &leads, &keys);
            let count = leads.len() + keys.len();
            leads.extend(trail.leads());
            if leads.len() + keys.len() == count && rounds > 0 {
                rounds -= 1;
                let persons = trail.candidates.iter().filter(|one| one.layout.has_persons);
                keys.extend(persons.map(|one| one.note.bare_key));
            }
            if leads.len() + keys.len() == count {
                break;
            }
        }
        trail.read_rows(search, found)?;
        Ok(trail)
    }

    /// Returns the names of the rows that stay with an earlier identifier of her, and that nothing gives to somebody else.
    pub(in crate::answers::erase) fn left_behind(
        &self,
        search: &mut Search<'_>,
        found: &Found,
    ) -> Result<BTreeSet<String>, PrivacyError> {
        let present = &self.known.identifiers_of(false) | &self.known.identifiers;
        let earlier = &(&self.known.identifiers_of(true) | &self.known.elsewhere) - &present;
        let mut names = BTreeSet::new();
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            let Some(rule) = rule
                .as_ref()
                .filter(|rule| !earlier.is_empty() && !rule.identifiers.is_empty())
            else {
                continue;
            };
            let mut telling = evidence::columns(table, &[]);
            telling.retain(|column| !rule.identifiers.contains(column));
            search.input.rows(table, &all_columns(table), |row| {
                let identifiers = person::matching_identifiers(row, &rule.identifiers)?;
                let number = found.graph.rows[table.index].start + row.number;
                if identifiers.is_disjoint(&earlier)
                    || !identifiers.is_disjoint(&present)
                    || found.own.contains(number)
                    || found.spared.contains(number)
                    || has_account(row, rule)?
                    || (self.is_limited && !search.tenants.claims((table.index, row.number))?.own)
                {
                    return Ok(());
                }
                let now = Version::read(row, &[], &telling)?;
                let versions = &self.known.versions;
                let is_next_holder = now.has_values
                    && versions.iter().any(|one| one.table == now.table)
                    && versions.iter().all(|one| one.texts.is_disjoint(&now.texts));
                if !is_next_holder {
                    names.insert(name_of(row, rule)?);
                }
                Ok(())
            })?;
        }
        Ok(names)
    }

    /// Gives the versions of her present rows the hashes that do not depend on the names of tables and columns.
    fn complete_versions(
        &mut self,
        search: &mut Search<'_>,
        found: &Found,
    ) -> Result<(), PrivacyError> {
        for table in &search.schema.tables {
            if !found.person.rows.contains_key(table.name()) {
                continue;
            }
            let telling = evidence::columns(table, &[]);
            search.input.rows(table, &all_columns(table), |row| {
                let key = person::key(row)?;
                for one in &mut self.known.versions {
                    if one.key == key
                        && one.bare_key == 0
                        && found.person.has_key(table.name(), key)
                    {
                        let now = Version::read(row, &[], &telling)?;
                        one.bare_key = now.bare_key;
                        one.texts.extend(now.texts);
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Returns the keys, identifiers and values that can lead to more notes.
    fn leads(&self) -> BTreeSet<Digest> {
        let mut leads = &self.known.identifiers | &self.known.elsewhere;
        for one in &self.known.versions {
            leads.insert(one.key);
            leads.extend(one.row.identifiers.iter().chain(&one.row.values));
        }
        for Candidate { note, layout, .. } in &self.candidates {
            leads.insert(note.key);
            if layout.has_persons || (layout.is_gone && note.identifiers.len() == 1) {
                leads.extend(note.identifiers());
            }
            if self.known.has_had_identifier(note)
                || self.known.versions.iter().any(|one| {
                    one.key == note.key || (layout.is_gone && one.bare_key == note.bare_key)
                })
            {
                leads.extend(note.digests());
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
        bare_keys: &BTreeSet<u64>,
    ) {
        let tables = BTreeMap::from_iter(
            search
                .schema
                .user_tables()
                .map(|one| (tag(one.name()), one)),
        );
        let plain = plain_columns(search);
        let database = database_name(search.input.database.description());
        self.candidates.clear();
        for &addressee in addressees {
            let arrivals = &addressee.reach.shapes.arrivals;
            let newest = arrivals.values().max();
            let read = delivered::read(addressee, |mut note| {
                let may_precede = note.shape.has_persons
                    && bare_keys.contains(&note.bare_key)
                    && (arrivals.get(&note.shape.table) < newest
                        || self.known.versions.iter().any(|known| {
                            self.lineage.has_key_in_newer_table(addressee, &note, known)
                        }));
                let is_replaced =
                    note.shape.has_persons && self.lineage.may_be_replaced(&note.shape.table);
                let table = tables.get(&note.table).filter(|table| {
                    let rule = search.map.rules[table.index].as_ref();
                    let lacks = |name: &String| table.column(name).is_err();
                    let is_other =
                        is_replaced || (may_precede && note.shape.identifiers.iter().any(lacks));
                    !is_other || rule.is_some_and(|rule| rule.via.is_empty())
                });
                let is_wanted = |note: &Note| {
                    leads.contains(&note.key)
                        || note.has_any(leads)
                        || (note.has_name_in(leads)
                            && (table.is_none() || note.values[0].kind <= Kind::PartOfName))
                        || (note.bare_key != 0
                            && bare_keys.contains(&note.bare_key)
                            && (table.is_none()
                                || is_replaced
                                || may_precede
                                || note.digests().any(|one| leads.contains(&one))))
                };
                if !is_wanted(&note) {
                    return;
                }
                let heir = || tables.get(&tag(self.lineage.heir(&note.shape.table)?));
                let mut layout = if let Some(table) = table.or_else(heir) {
                    Layout::apply(search, table, &mut note)
                } else {
                    note.identifiers
                        .retain(|(column, _)| !plain.contains(column));
                    Layout::of_dropped(&note)
                };
                layout.is_unmapped |= addressee.database != database;
                if is_wanted(&note) {
                    self.candidates.push(Candidate {
                        addressee,
                        note,
                        layout,
                        is_hers: false,
                        is_of_other: false,
                        living: None,
                        may_live_on: false,
                    });
                }
            });
            self.unread
                .extend(read.err().map(|cause| (addressee.home.clone(), cause)));
        }
    }

    /// Looks up the present rows that have the keys of the candidates.
    fn read_rows(&mut self, search: &mut Search<'_>, found: &Found) -> Result<(), PrivacyError> {
        let mut by_table = BTreeMap::<&str, BTreeMap<Digest, Vec<usize>>>::new();
        for (at, Candidate { note, layout, .. }) in self.candidates.iter().enumerate() {
            if let Some(heir) = layout.heir {
                let key = if note.bare_key == 0 {
                    note.key
                } else {
                    note.bare_key.into()
                };
                by_table
                    .entry(search.schema.tables[heir].name())
                    .or_default()
                    .entry(key)
                    .or_default()
                    .push(at);
            }
        }
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            let (Some(rule), Some(by_key)) = (rule, by_table.get(table.name())) else {
                continue;
            };
            let telling = evidence::columns(table, &rule.identifiers);
            search.input.rows(table, &all_columns(table), |row| {
                let key = if table.primary.is_empty() {
                    person::key(row)?
                } else {
                    bare_key(row)?.into()
                };
                let Some(positions) = by_key.get(&key) else {
                    return Ok(());
                };
                let now = Version::read(row, &rule.identifiers, &telling)?;
                let notes = positions.iter().map(|&at| &self.candidates[at].note);
                let same =
                    notes.filter(|note| note.key == now.key || note.has_any(&now.row.identifiers));
                let keys = Vec::from_iter(same.map(|note| note.key));
                let place = (table.index, row.number);
                if found
                    .own
                    .contains(found.graph.rows[table.index].start + row.number)
                {
                    self.erased.extend(keys);
                } else if found.person.has_key(table.name(), now.key) {
                    self.spared.extend(keys);
                } else if !search.tenants.is_foreign(place)? {
                    if has_account(row, rule)? {
                        self.of_accounts.extend(keys);
                    }
                    // A tenant must not learn by its request that an account lives on elsewhere.
                    let may_name = !self.is_limited || search.tenants.claims(place)?.own;
                    let name = name_of(row, rule)?;
                    for &at in positions {
                        self.compare(at, &now, may_name.then_some(name.as_str()));
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Compares a row that the erasure has not found with a note that has its key.
    fn compare(&mut self, at: usize, other: &Version, name: Option<&str>) {
        let one = &mut self.candidates[at];
        let is_known = self.known.versions.iter().any(|known| one.continues(known));
        one.is_of_other = !is_known && one.continues(other);
        one.may_live_on =
            one.note.has_any(&other.row.identifiers) || other.has_any(&one.note.values);
        let has_new_key = self.known.versions.iter().any(|known| {
            known.table == other.table && known.key != other.key && one.has_moved_to(known)
        });
        let layout = one.layout;
        let is_same_table = !layout.is_gone && !self.lineage.may_be_replaced(&other.table);
        if one.may_live_on
            || (layout.has_persons && !layout.is_key_reused && is_same_table && !has_new_key)
        {
            one.living = name.map(str::to_owned);
        }
    }
}

fn has_account(row: Row<'_>, rule: &TableRule) -> Result<bool, PrivacyError> {
    for &column in &rule.via {
        if row.value(column)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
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
