//! Finds out if a column can be another one that the operator has seen, after a migration that has used a name twice.

use tables::schema::Table;

use crate::map::seen::{self, parts};

/// A column that is new, or that has another place or type than it had.
pub(super) struct Move<'a> {
    known: &'a [String],
    present: Vec<String>,
    name: &'a str,
    /// Position in `present`.
    now: usize,
}

impl<'a> Move<'a> {
    /// Returns `None` if the `known` entries of a table have the column as it is.
    pub(super) fn of(table: &'a Table, column: usize, known: &'a [String]) -> Option<Self> {
        let earlier = table.columns[..column].iter();
        let now = earlier.filter(|own| !own.is_rowid).count();
        (known.get(now) != Some(&seen::entry(table, column))).then(|| Self {
            known,
            present: seen::entries(table),
            name: &table.columns[column].name,
            now,
        })
    }

    /// Returns true if the column has the place of the one that was called `old`, and more than a dropped neighbour explains that.
    pub(super) fn may_be(&self, old: &str) -> bool {
        let Some(was) = position(self.known, old) else {
            return false;
        };
        // The nearest earlier column that has stayed marks a place.
        let place = |entries: &'_ [String], at: usize| {
            let names = entries[..at].iter().rev().map(|entry| parts(entry).0);
            let mut others = names.filter(|name| ![old, self.name].contains(name));
            others.find_map(|name| position(&self.present, name).and(position(self.known, name)))
        };
        if place(&self.present, self.now) != place(self.known, was) {
            return false;
        }

        let kind = parts(&self.present[self.now]).1;
        let has_its_type = kind == parts(&self.known[was]).1;
        match (
            position(self.known, self.name),
            position(&self.present, old),
        ) {
            (None, None) => false,
            // Another column has got the old name.
            (None, Some(other)) => other > self.now && self.follows_directly(was),
            (Some(then), None) => {
                let has_moved = place(self.known, then) != place(self.known, was);
                has_its_type && (has_moved || kind != parts(&self.known[then]).1)
            }
            (Some(then), Some(other)) => has_its_type && (then < was) != (self.now < other),
        }
    }

    /// Returns true if the last known column before this one was the last before that at `was`.
    fn follows_directly(&self, was: usize) -> bool {
        let mut earlier = self.present[..self.now].iter().rev();
        let last = earlier.find_map(|entry| position(self.known, parts(entry).0));
        last.map_or(0, |at| at + 1) == was
    }
}

fn position(entries: &[String], name: &str) -> Option<usize> {
    entries.iter().position(|entry| parts(entry).0 == name)
}
