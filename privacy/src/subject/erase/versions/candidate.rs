//! Compares one note with one version of a row.

use tables::schema::Table;

use crate::subject::{
    erase::{
        Addressee,
        delivered::{Note, tag},
        known::{NAME_VALUES, Version, has_name_in},
        withheld::may_be_reused,
    },
    evidence,
    search::Search,
};

/// Number of values that outweigh another address under a reusable key. A namesake has the first two.
const VALUES_NEEDED: usize = 3;

/// Note with a key or an identifier of the person.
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
    /// Columns have got other names since, and so their values other hashes.
    pub(super) has_old_columns: bool,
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
    /// The table was renamed or dropped. The hash of a key includes the name, which no note has.
    pub(super) is_gone: bool,
}

impl Candidate<'_> {
    /// Returns true if a version with another key has the same identifier, and enough of the same values.
    pub(super) fn has_moved_to(&self, known: &Version) -> bool {
        let values = &self.note.values;
        let agrees = if self.layout.is_gone {
            has_name_in(values, &known.row.values)
        } else {
            values.len() >= NAME_VALUES && known.has_all(values)
        };
        agrees && self.note.has_any(&known.row.identifiers)
    }

    /// Returns true if the row has nothing by which to tell the holders of an identifier apart.
    pub(super) fn only_mentions(&self) -> bool {
        !(self.layout.has_persons && self.layout.has_values)
    }

    /// Returns true if a version with the same key is one of the same row.
    pub(super) fn continues(&self, known: &Version) -> bool {
        let values = &self.note.values;
        if !self.layout.has_persons {
            false
        } else if self.layout.is_key_natural {
            known.has_all(values)
        } else if self.note.has_any(&known.row.identifiers) {
            !(self.layout.is_key_reused || self.layout.is_gone)
                || self.has_old_columns
                || !known.contradicts(values)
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
            has_values: !evidence::columns(table, &[]).iter().all(is_identifier),
            is_key_reused: table
                .primary
                .iter()
                .any(|&column| may_be_reused(&search.schema, table, column)),
            is_key_natural: table.primary.iter().any(is_identifier),
            is_gone: false,
        }
    }

    /// Returns the layout of a table that no longer exists, as far as a note shows it.
    pub(super) fn of_gone(search: &Search<'_>, note: &Note) -> Self {
        Self {
            has_persons: !note.values.is_empty(),
            has_values: !note.values.is_empty(),
            is_key_reused: !search.schema.syntax.features().is_strict,
            is_key_natural: false,
            is_gone: true,
        }
    }
}
