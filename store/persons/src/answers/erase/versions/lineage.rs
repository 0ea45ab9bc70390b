//! Finds out what has become of the delivered tables that the database no longer has, or whose names other tables have taken.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    TenantName,
    answers::erase::{
        Addressee,
        delivered::{self, Note},
        known::Version,
        shape::bare_key,
    },
    evidence,
    finding::{
        map::table_names,
        search::{Search, all_columns},
    },
};
use owners::PrivacyError;

/// Maximum number of notes of one table in one home that are compared with the present rows.
const WITNESSES_MAX: usize = 32;

#[derive(Default)]
pub(super) struct Lineage<'a> {
    /// True if a table is gone, or came after the first delivery.
    pub(super) has_changed: bool,
    /// Present tables whose rows belong to rows of other tables.
    dependent: BTreeSet<String>,
    together: BTreeSet<&'a BTreeSet<String>>,
    /// For each table that is gone, the number of its rows that each present table has, with their keys.
    copies: BTreeMap<String, BTreeMap<String, usize>>,
    /// For a name that still exists, the tables to which persons have moved with their keys.
    moves: BTreeMap<String, BTreeSet<String>>,
}

impl<'a> Lineage<'a> {
    pub(super) fn read(
        search: &mut Search<'_>,
        addressees: &[&'a Addressee],
    ) -> Result<Self, PrivacyError> {
        let mut lineage = Self::default();
        let present = table_names(&search.schema);
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            if rule.as_ref().is_some_and(|rule| !rule.via.is_empty()) {
                lineage.dependent.insert(table.name().to_owned());
            }
        }
        let mut witnesses = BTreeMap::<u64, Vec<Note>>::new();
        let mut columns = BTreeSet::new();
        for &addressee in addressees {
            let shapes = &addressee.reach.shapes;
            lineage.together.extend(&shapes.together);
            lineage.has_changed |= shapes.arrivals.values().any(|&order| order > 0);
            let mut room = BTreeMap::new();
            for shape in shapes.by_id.values().filter(|one| {
                (one.has_persons && !one.key.is_empty()) || !present.contains(&*one.table)
            }) {
                lineage.has_changed |= !present.contains(&*shape.table);
                room.insert(shape.table.as_str(), WITNESSES_MAX);
                columns.extend(&shape.identifiers);
            }
            if !room.is_empty() {
                // The search for the person reports a file that cannot be read.
                let _ = delivered::read(addressee, |note| {
                    if let Some(left) = room.get_mut(&*note.shape.table).filter(|left| **left > 0) {
                        *left -= 1;
                        witnesses.entry(note.bare_key).or_default().push(note);
                    }
                });
            }
        }
        let mut places = BTreeMap::<_, BTreeSet<String>>::new();
        for table in search
            .schema
            .user_tables()
            .filter(|_| !witnesses.is_empty())
        {
            let rule = search.map.rules[table.index].as_ref();
            let mut identifiers =
                Vec::from_iter(columns.iter().filter_map(|name| table.column(name).ok()));
            identifiers.extend(rule.into_iter().flat_map(|rule| &rule.identifiers));
            if identifiers.is_empty() && rule.is_none_or(|rule| !rule.via.is_empty()) {
                continue;
            }
            let telling = evidence::columns(table, &[]);
            search.input.rows(table, &all_columns(table), |row| {
                if let Some(notes) = witnesses.get(&bare_key(row)?) {
                    let now = Version::read(row, &identifiers, &telling)?;
                    for note in notes.iter().filter(|note| is_copy(note, &now)) {
                        places
                            .entry((note.shape.table.clone(), note.id))
                            .or_default()
                            .insert(now.table.clone());
                    }
                }
                Ok(())
            })?;
        }
        for ((old, _), tables) in places {
            if !present.contains(&*old) {
                let copies = lineage.copies.entry(old).or_default();
                for table in tables {
                    *copies.entry(table).or_default() += 1;
                }
            } else if !tables.contains(&old) {
                lineage.moves.entry(old).or_default().extend(tables);
            }
        }
        Ok(lineage)
    }

    /// Returns true if the name of a table can have been that of another one.
    pub(super) fn may_be_replaced(&self, table: &str) -> bool {
        self.moves.contains_key(table)
    }

    pub(super) fn has_moves(&self, from: &str, to: &str) -> bool {
        self.moves
            .get(from)
            .is_some_and(|tables| tables.contains(to))
    }

    /// Returns the new name of a table that is gone.
    pub(super) fn heir(&self, gone: &str) -> Option<&str> {
        let copies = self.copies.get(gone)?.iter();
        let later = copies.filter(|(table, _)| !self.were_together(gone, table));
        later
            .max_by_key(|(_, count)| **count)
            .map(|(table, _)| table.as_str())
    }

    /// Returns false if the rows of a table that is gone have not become those of `table`, as far as anything shows.
    pub(super) fn may_have_become(&self, addressee: &Addressee, gone: &str, table: &str) -> bool {
        let now = self.heir(table).unwrap_or(table);
        self.copies
            .get(gone)
            .is_some_and(|copies| copies.contains_key(now))
            || !(is_of_other(addressee, table)
                || self.heir(gone).is_some()
                || self.were_together(gone, table))
    }

    /// Returns true if a version has the key of a note, in a table of persons that is newer than that of the note.
    pub(super) fn has_key_in_newer_table(
        &self,
        addressee: &Addressee,
        note: &Note,
        known: &Version,
    ) -> bool {
        if note.bare_key == 0 || note.bare_key != known.bare_key || !note.shape.has_persons {
            return false;
        }
        let arrivals = &addressee.reach.shapes.arrivals;
        let Some(own) = arrivals.get(&note.shape.table) else {
            return false;
        };
        let is_hers = |name: &str| {
            name == known.table
                || (name != note.shape.table && self.heir(name) == Some(known.table.as_str()))
        };
        !self.dependent.contains(&known.table)
            && !is_of_other(addressee, &known.table)
            && arrivals
                .iter()
                .all(|(name, order)| order > own || !is_hers(name))
    }

    fn were_together(&self, one: &str, other: &str) -> bool {
        self.together
            .iter()
            .any(|tables| tables.contains(one) && tables.contains(other))
    }
}

/// Returns true for a table in the schema of another tenant.
fn is_of_other(addressee: &Addressee, table: &str) -> bool {
    match (&addressee.tenant, table.split_once('.')) {
        (TenantName::Schema(own), Some((schema, _))) => own != schema,
        _ => false,
    }
}

fn is_copy(note: &Note, now: &Version) -> bool {
    if note.identifiers.is_empty() {
        !note.values.is_empty() && now.has_all(&note.values)
    } else {
        note.has_any(&now.row.identifiers)
    }
}
