//! Decides which versions of delivered rows are the person's. Keys are reused and addresses change hands, so neither is enough.
//!
//! The search begins with her present rows. A version is hers if it continues a known one, and another person would not explain how
//! it differs. It is not hers if it has none of her keys, identifiers and names, or lives on as somebody else. Any other version is
//! *in doubt*: its tenant learns nothing, and the operator decides.

mod candidate;
mod lineage;
mod read;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
};

use self::{candidate::Candidate, lineage::Lineage};
use super::{
    delivered::{NO_KEY, Note, NoteId, tag},
    known::{Known, Version},
    renamed::OldTable,
};
use crate::finding::person::Digest;

/// Result for one hosted home.
#[derive(Default)]
pub(super) struct Shown {
    pub(super) rows: Vec<Note>,
    pub(super) identifiers: BTreeSet<Digest>,
    /// Keys and identifiers of the rows in doubt.
    pub(super) doubts: BTreeSet<(Digest, Vec<Digest>)>,
    /// Notes of rows that can be those of other persons, and that a restore must not take for hers.
    pub(super) rivals: Vec<Note>,
    /// Tables in which `rows` and `identifiers` occur, as the deliveries have them.
    pub(super) tables: BTreeSet<OldTable>,
    /// Names of rows that may be hers, and stay in the database.
    pub(super) living: BTreeSet<String>,
    /// Keys of rows that no entry can describe without those of others.
    pub(super) unreachable: BTreeSet<Digest>,
    /// Notes that the home no longer needs once it has the erasure.
    pub(super) obsolete: BTreeSet<NoteId>,
}

impl Shown {
    fn doubt(&mut self, note: &Note) {
        self.doubts.insert((note.key, note.identifiers().collect()));
    }

    fn add_table(&mut self, one: &Candidate<'_>) {
        self.tables.insert(OldTable::of(&one.note, one.layout.heir));
    }
}

/// Search for one person in the notes of some homes.
pub(super) struct Trail<'a> {
    pub(super) known: Known,
    pub(super) unread: BTreeMap<PathBuf, io::Error>,
    candidates: Vec<Candidate<'a>>,
    lineage: Lineage<'a>,
    /// Keys of the rows that the erasure takes from the database.
    erased: BTreeSet<Digest>,
    /// Keys of her rows that stay for other tenants.
    spared: BTreeSet<Digest>,
    /// Keys of present rows that belong to an account which stays.
    of_accounts: BTreeSet<Digest>,
    is_limited: bool,
    /// False if only identifiers of her were known at the start.
    has_rows: bool,
}

impl<'a> Trail<'a> {
    /// Decides about each note. `is_fully_known` is false if an earlier run has erased rows of which nothing is known now.
    pub(super) fn follow(&mut self, is_fully_known: bool) -> BTreeMap<PathBuf, Shown> {
        self.spread();
        self.spread_others();
        if is_fully_known && !self.known.versions.iter().any(|one| one.has_values) {
            self.trust_identifiers();
        }
        for at in self.positions(|one| one.addressee.is_confirmed && self.is_in_doubt(one)) {
            self.accept(at);
        }
        self.spread();
        let is_rival = |other: &&Candidate<'_>| {
            !other.is_hers
                && other.layout.has_persons
                && (other.is_of_other || self.is_in_doubt(other))
        };
        let rivals = Vec::from_iter(self.candidates.iter().filter(is_rival));
        let mut homes = BTreeMap::<PathBuf, Shown>::new();
        for one in &self.candidates {
            let shown = homes.entry(one.addressee.home.clone()).or_default();
            let is_mention = self.is_earlier_mention(one);
            let living = one
                .living
                .as_ref()
                .filter(|_| one.is_hers || is_mention || self.is_proven(one));
            if is_mention {
                if living.is_none() && self.send_identifiers(one, shown) {
                    shown.obsolete.insert(one.note.id);
                }
            } else if !self.is_stranger(one) {
                self.judge(one, &rivals, shown);
            }
            if is_rival(&one) && !one.only_mentions() {
                shown.rivals.push(one.note.clone());
            }
            // Her account leads to such a row.
            if one.layout.is_gone && self.erased.contains(&one.note.key) {
                shown.add_table(one);
            }
            if let Some(name) = living {
                shown.living.insert(name.clone());
                // The note keeps the request open in the next run too.
                shown.obsolete.remove(&one.note.id);
            }
        }
        if self.is_limited
            && !self.has_rows
            && rivals.is_empty()
            && !self
                .candidates
                .iter()
                .any(|one| one.addressee.is_confirmed || one.layout.is_unmapped)
        {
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

    fn positions(&self, is_wanted: impl Fn(&Candidate<'a>) -> bool) -> Vec<usize> {
        (0..self.candidates.len())
            .filter(|&at| is_wanted(&self.candidates[at]))
            .collect()
    }

    fn accept(&mut self, at: usize) {
        let one = &mut self.candidates[at];
        one.is_hers = true;
        self.known.versions.push(Version::from(&one.note));
    }

    /// Follows the living rows of others back into tables that were renamed, and to their earlier keys.
    fn spread_others(&mut self) {
        let mut next = self.positions(|one| one.is_of_other);
        let open = self.positions(|one| {
            (one.layout.is_gone || !self.known.has_had_identifier(&one.note))
                && !one.is_hers
                && !one.is_of_other
        });
        while let Some(from) = next.pop() {
            let other = Version::from(&self.candidates[from].note);
            let living = self.candidates[from].living.clone();
            for &at in &open {
                let one = &mut self.candidates[at];
                if !one.is_of_other
                    && (one.has_moved_to(&other) || (one.layout.is_gone && one.continues(&other)))
                {
                    one.is_of_other = true;
                    one.living.clone_from(&living);
                    next.push(at);
                }
            }
        }
    }

    /// Accepts the notes that continue a known version, until there are no more.
    fn spread(&mut self) {
        loop {
            let next = self.positions(|one| {
                one.layout.has_persons
                    && !one.is_hers
                    && !one.is_of_other
                    && !one.needs_confirmation()
                    && self.is_proven(one)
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
            let unique = note.digests().filter(|value| known.row.evidence.contains(value));
            one.continues(known)
                || one.has_moved_to(known)
                || (agrees && note.has_any(&self.known.identifiers))
                // Within one tenant, this is enough for each restore too.
                || (has_key && agrees && unique.count() >= 2 && self.hers_in(&one.addressee.home).any(|own| own.key == note.key))
        })
    }

    /// Lets the identifiers alone decide, unless the notes show several holders.
    fn trust_identifiers(&mut self) {
        let named = self
            .positions(|one| one.layout.has_persons && one.note.has_any(&self.known.identifiers));
        let fullest = named
            .iter()
            .max_by_key(|&&at| self.candidates[at].note.values.len());
        let Some(&fullest) = fullest else {
            return;
        };
        let candidates = self.candidates.clone();
        let known = self.known.clone();
        self.accept(fullest);
        self.spread();
        let fits = |one: &Candidate<'_>| {
            !one.is_of_other
                && !one.needs_confirmation()
                && (one.is_hers || one.note.values.is_empty())
        };
        let all_fit = named.iter().all(|&at| fits(&self.candidates[at]));
        named.into_iter().for_each(|at| self.accept(at));
        // Another row of the same table is another holder, although it has no value that could differ.
        let first = &candidates[fullest].note;
        let is_second = |one: &Version| {
            !one.has_values
                && one.table == first.shape.table
                && (one.key != first.key || one.departure != first.departure)
        };
        if all_fit && (first.values.is_empty() || !self.known.versions.iter().any(is_second)) {
            self.spread();
        } else {
            self.candidates = candidates;
            self.known = known;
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
        if one.is_hers || self.is_stranger(one) {
            false
        } else if one.needs_confirmation() && self.known.has_had_identifier(&one.note) {
            true
        } else if !one.layout.has_persons {
            false
        } else if one.note.has_any(&self.known.identifiers) {
            // Without values, a row says no more than one that mentions her.
            one.layout.has_values
        } else {
            self.known.has_key(one.note.key)
                || (one.layout.has_values && self.known.has_had_identifier(&one.note))
                || self
                    .known
                    .versions
                    .iter()
                    .any(|known| self.resembles(one, known))
        }
    }

    /// Returns true if a note has the name of a version, or had its key before the table was renamed.
    fn resembles(&self, one: &Candidate<'_>, known: &Version) -> bool {
        let note = &one.note;
        let table = &note.shape.table;
        let may_precede = || {
            one.layout.is_gone
                && self
                    .lineage
                    .may_have_become(one.addressee, table, &known.table)
        };
        // A part of a name is enough if nothing else leads into such a table.
        let is_only_lead = || {
            note.has_name_in(&known.row.values)
                && may_precede()
                && self.known.versions.iter().all(|own| own.table != *table)
        };
        // A new table can have taken the name of hers.
        let may_have_moved = known.bare_key != 0
            && known.bare_key == note.bare_key
            && (known.has_any(&note.values)
                || self.lineage.has_moves(table, &known.table)
                || self
                    .lineage
                    .has_key_in_newer_table(one.addressee, note, known));
        (one.has_bare_key_of(known) && (known.has_any(&note.values) || may_precede()))
            || (!one.may_live_on && (may_have_moved || one.has_name_of(known) || is_only_lead()))
    }

    /// Returns true for a row without a known account that has only an earlier identifier of her, such as the order of a guest.
    fn is_earlier_mention(&self, one: &Candidate<'_>) -> bool {
        let note = &one.note;
        let is_successor = |other: &Candidate<'_>| {
            other.note.key == note.key && self.known.has_had_identifier(&other.note)
        };
        one.only_mentions()
            && !one.is_hers
            && !note.has_any(&self.known.identifiers)
            && !self.is_in_doubt(one)
            && ![&self.erased, &self.spared, &self.of_accounts]
                .iter()
                .any(|keys| keys.contains(&note.key))
            && (self.known.has_had_identifier(note)
                || (one.layout.is_gone
                    && note.key != NO_KEY
                    && self.candidates.iter().any(is_successor)))
    }

    /// Describes a row by its identifiers, for lack of a usable key. Returns false if they could take rows of others too.
    fn send_identifiers(&self, one: &Candidate<'_>, shown: &mut Shown) -> bool {
        let all = BTreeSet::from_iter(one.note.identifiers());
        let mut sent = &all & &self.known.identifiers;
        if sent.is_empty() {
            sent.extend(
                all.iter()
                    .filter(|&&digest| all.len() == 1 || self.known.has_had(digest)),
            );
        }
        let mut is_unsure = !one.is_hers && !one.addressee.is_confirmed;
        let mut is_shared = sent.is_empty();
        for other in &self.candidates {
            if other.is_hers
                || other.addressee.home != one.addressee.home
                || !other.note.has_any(&sent)
            {
                continue;
            }
            if self.is_in_doubt(other) {
                is_unsure = true;
            } else if other.only_mentions() {
                is_unsure |= !one.addressee.is_confirmed && self.is_earlier_mention(other);
            } else {
                is_shared = true;
            }
        }
        if is_shared {
            shown.unreachable.insert(one.note.key);
        } else if is_unsure {
            shown.doubt(&one.note);
        } else {
            shown.identifiers.extend(sent);
            shown.add_table(one);
        }
        !is_shared && !is_unsure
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
                            .digests()
                            .any(|value| note.digests().any(|own| own == value))
                })
        } else {
            let may_name_other = is_contested_here || (is_contested && !is_erased && !has_her());
            self.is_in_doubt(one) || (may_name_other && !addressee.is_confirmed)
        };
        if is_in_doubt {
            shown.doubt(note);
            return;
        }
        if one.is_hers
            && note.key == NO_KEY
            && named.is_empty()
            && !self.send_identifiers(one, shown)
        {
            return;
        }
        // A row that mentions two persons keeps its note for the other one.
        let is_only_hers = note.identifiers.iter().all(|(column, _)| {
            note.identifiers
                .iter()
                .any(|(own, digest)| own == column && named.contains(digest))
        });
        let is_obsolete = one.is_hers
            || (!all.is_empty() && is_only_hers)
            || (is_erased && (has_her() || self.known.has_key(note.key)));
        let reach = &addressee.reach;
        let may_stay = self.spared.contains(&note.key)
            || reach.has_foreign_rows
            || reach.shared.iter().any(|name| tag(name) == note.table);
        if is_obsolete && !(self.is_limited && may_stay) {
            shown.obsolete.insert(note.id);
        }
        if one.is_hers || !named.is_empty() {
            shown.add_table(one);
        }
        shown.rows.extend(one.is_hers.then(|| note.clone()));
        // A restore finds her row by its key. The identifier could take a rival too, but it makes a natural key need all values.
        if !one.is_hers || note.key == NO_KEY || one.layout.is_key_natural == is_contested_here {
            shown.identifiers.extend(named);
        }
    }
}
