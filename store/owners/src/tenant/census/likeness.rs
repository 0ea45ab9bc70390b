//! Tells whether the rows with one id in two databases are the same customer. Equal keys prove nothing, because each
//! database counts from 1.

use std::{collections::HashSet, hash::Hash};

use tables::values::is_uuid;

use super::{Census, RowMark};

const DAY_US: i128 = 24 * 60 * 60 * 1_000_000;

/// Result of comparing two rows. Among several results, the greatest one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Likeness {
    /// The rows are in different tables, and give too little evidence.
    Unknown,
    /// Most names differ.
    Stranger,
    /// The rows are in the same table, and give mixed evidence or none.
    Unclear,
    /// The names or the day of creation agree, which can be chance.
    Alike,
    /// The rows share a UUID, or an exact time of creation that no other row has.
    Proven,
}

/// Names and times of creation that several tenants of a database have, so that they identify none of them.
#[derive(Debug)]
pub(super) struct Commonplaces {
    names: HashSet<String>,
    times_us: HashSet<i128>,
}

impl Census {
    /// Compares the row of an id with its rows in other databases. Returns `None` if either side has no row.
    pub fn likeness<'a>(
        &self,
        id: &str,
        others: impl Iterator<Item = &'a RowMark>,
    ) -> Option<Likeness> {
        let mut marks = others.peekable();
        marks.peek()?;
        let row = self.find(id)?;
        if is_uuid(id) {
            return Some(Likeness::Proven);
        }
        let is_slug = !id.contains(|one: char| one.is_ascii_digit());
        marks
            .map(|other| self.likeness_of(&row.mark, other, is_slug))
            .max()
    }

    /// An id that `is_slug` counts as a name that both rows have.
    fn likeness_of(&self, mark: &RowMark, other: &RowMark, is_slug: bool) -> Likeness {
        let common = self.commonplaces();
        let agrees = !mark.contradicts(other);
        let shared_us = mark
            .earliest_time()
            .map(|(time_us, _)| time_us)
            .filter(|time_us| {
                agrees && mark.shares_time(other) && !common.times_us.contains(time_us)
            });
        if mark.shares_uuid(other) || shared_us.is_some_and(|time_us| time_us % DAY_US != 0) {
            return Likeness::Proven;
        }
        let names = mark.names().compare(other.names(), &common.names);
        // A single name can be a default, such as `tenant-2`, so it does not outweigh another key or time.
        let kept = names.kept + usize::from(is_slug);
        let has_evidence = shared_us.is_some() || kept > usize::from(!agrees);
        if has_evidence && mark.names().agree_with(other.names()) {
            return Likeness::Alike;
        }
        let [column, other_column] =
            [mark, other].map(|one| one.column.as_deref().map(str::to_lowercase));
        let is_same_table = column == other_column;
        // Another application can well know a customer by another name.
        let is_comparable = is_same_table || names.replaced > 1;
        if is_comparable && names.replaced > names.kept + usize::from(shared_us.is_some()) {
            Likeness::Stranger
        } else if is_same_table {
            Likeness::Unclear
        } else {
            Likeness::Unknown
        }
    }

    fn commonplaces(&self) -> &Commonplaces {
        self.commonplaces.get_or_init(|| {
            let marks = || self.tenants().map(|row| &row.mark);
            Commonplaces {
                names: repeated(marks().flat_map(|mark| mark.names().hashes())),
                times_us: repeated(marks().filter_map(|mark| Some(mark.earliest_time()?.0))),
            }
        })
    }
}

fn repeated<T: Eq + Hash>(values: impl Iterator<Item = T>) -> HashSet<T> {
    let mut seen = HashSet::new();
    values.filter_map(|value| seen.replace(value)).collect()
}
