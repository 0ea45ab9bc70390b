//! Compares one note with one version of a row.

use tables::schema::Table;

use crate::{
    answers::erase::{
        Addressee,
        delivered::{NAME_VALUES, NO_KEY, Note, tag},
        known::Version,
        shape::Kind,
    },
    evidence,
    finding::search::Search,
};

/// Number of values that outweigh another address under a reusable key. A namesake has the first two.
const VALUES_NEEDED: usize = 3;

/// Note with a key, an identifier or the name of the person.
#[derive(Clone)]
pub(super) struct Candidate<'a> {
    pub(super) addressee: &'a Addressee,
    pub(super) note: Note,
    pub(super) layout: Layout,
    pub(super) is_hers: bool,
    /// The row lives on, and the erasure has not found it.
    pub(super) is_of_other: bool,
    /// Name of a row that stays in the database, and is hers if this note is.
    pub(super) living: Option<String>,
    /// A row that stays has the key, and something else of the note.
    pub(super) may_live_on: bool,
}

/// Properties of a table.
#[derive(Clone, Copy)]
pub(super) struct Layout {
    /// False if rows only mention persons, as orders do.
    pub(super) has_persons: bool,
    pub(super) has_values: bool,
    pub(super) is_key_reused: bool,
    /// The key says nothing that the identifier does not say.
    pub(super) is_key_natural: bool,
    /// The table was renamed or dropped.
    pub(super) is_gone: bool,
    /// Position of the table that has the rows now.
    pub(super) heir: Option<usize>,
    /// No map says whose the rows are, so only the operator can.
    pub(super) is_unmapped: bool,
}

impl Candidate<'_> {
    /// Returns true if a version with another key has the same identifier, and enough of the same values.
    pub(super) fn has_moved_to(&self, known: &Version) -> bool {
        let values = &self.note.values;
        let agrees = if self.layout.is_gone {
            !values.is_empty() && !self.contradicts(known)
        } else {
            values.len() >= NAME_VALUES && known.has_all(values)
        };
        agrees && self.note.has_any(&known.row.identifiers)
    }

    /// Returns true if the row has nothing by which to tell the holders of an identifier apart.
    pub(super) fn only_mentions(&self) -> bool {
        !(self.layout.has_persons && self.layout.has_values)
    }

    pub(super) fn needs_confirmation(&self) -> bool {
        self.layout.is_unmapped && !self.addressee.is_confirmed
    }

    /// Returns true if a version has the name of the note. A part of a name needs a second value.
    pub(super) fn has_name_of(&self, known: &Version) -> bool {
        let values = &self.note.values;
        self.note.has_name_in(&known.row.values)
            && match values[0].kind {
                Kind::WholeName => true,
                Kind::PartOfName => known.has_any(&values[1..]),
                Kind::Fixed | Kind::Other => false,
            }
    }

    /// Returns true if the table is gone, and a version in another one has the key.
    pub(super) fn has_bare_key_of(&self, known: &Version) -> bool {
        self.layout.is_gone && known.bare_key != 0 && known.bare_key == self.note.bare_key
    }

    /// Returns true if a version has the same key, and is one of the same row.
    pub(super) fn continues(&self, known: &Version) -> bool {
        let note = &self.note;
        let values = &note.values;
        let has_identifier = note.has_any(&known.row.identifiers);
        // A migration can have given the rows new keys.
        let is_equal = note.identifiers.is_empty() && !values.is_empty() && known.has_all(values);
        let has_key = (known.key == note.key && note.key != NO_KEY)
            || (self.has_bare_key_of(known) && (has_identifier || is_equal));
        if !self.layout.has_persons || !has_key {
            false
        } else if self.layout.is_key_natural {
            known.has_all(values)
        } else if !self.layout.is_key_reused {
            has_identifier || values.is_empty() || known.has_any(values)
        } else if self.contradicts(known) {
            false
        } else if !note.identifiers.is_empty() {
            has_identifier
                || values
                    .get(..VALUES_NEEDED)
                    .is_some_and(|first| known.has_all(first))
        } else {
            is_equal
                || (values.is_empty()
                    && known.row.values.is_empty()
                    && known.row.identifiers.is_empty())
        }
    }

    /// Returns true if another holder of the key or the identifier would explain how a version differs.
    fn contradicts(&self, known: &Version) -> bool {
        let values = &self.note.values;
        if self.note.departure == known.departure {
            !known.has_all(self.note.name())
                || values
                    .iter()
                    .any(|value| value.kind == Kind::Fixed && !known.has(value))
        } else {
            !known.has_all(values) || (values.is_empty() && known.has_values)
        }
    }
}

impl Layout {
    /// Returns the layout of a note whose rows are in `table` now. Drops the addresses that the map takes for no identifiers.
    pub(super) fn apply(search: &Search<'_>, table: &Table, note: &mut Note) -> Self {
        let rule = search.map.rules[table.index].as_ref();
        let is_identifier =
            |column: &usize| rule.is_some_and(|rule| rule.identifiers.contains(column));
        note.identifiers.retain(|(name, _)| {
            let column = table.columns.iter().position(|one| tag(&one.name) == *name);
            column.as_ref().is_none_or(is_identifier)
        });
        Self {
            has_persons: rule.is_some_and(|rule| rule.via.is_empty()),
            has_values: !note.values.is_empty()
                || !evidence::columns(table, &[]).iter().all(is_identifier),
            is_gone: table.name() != note.shape.table,
            heir: Some(table.index),
            is_unmapped: false,
            ..Self::of_dropped(note)
        }
    }

    /// Returns the layout of a table whose rows are in no other.
    pub(super) fn of_dropped(note: &Note) -> Self {
        let shape = &note.shape;
        Self {
            has_persons: shape.has_persons,
            has_values: !note.values.is_empty(),
            is_key_reused: shape.is_key_reused,
            is_key_natural: shape
                .key
                .iter()
                .any(|name| shape.identifiers.contains(name)),
            is_gone: true,
            heir: None,
            is_unmapped: !shape.has_persons,
        }
    }
}
