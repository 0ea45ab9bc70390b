//! Tells whether the rows with one id in two databases are the same customer. Equal keys prove nothing, because each
//! database counts from 1.

use std::{collections::HashSet, hash::Hash};

use super::{Census, RowMark};
use crate::schema::is_uuid;

/// Names and times of creation that several tenants of a database have, so that they identify none of them.
#[derive(Debug)]
pub(super) struct Commonplaces {
    names: HashSet<String>,
    times_us: HashSet<i128>,
}

impl Census {
    /// Returns true if a row of this census and one of another database seem to be two customers.
    #[must_use]
    pub fn is_stranger(&self, mark: &RowMark, other: &RowMark) -> bool {
        let common = &self.commonplaces().names;
        let names = mark.names().compare(other.names(), common);
        names.replaced > names.kept && !self.has_proof(mark, other)
    }

    /// Returns true if something shows that the row of an id and one of another database are one customer.
    #[must_use]
    pub fn is_same_customer(&self, id: &str, mark: &RowMark, other: &RowMark) -> bool {
        let common = &self.commonplaces().names;
        let names = mark.names().compare(other.names(), common);
        is_uuid(id) || (names.kept > 0 && names.replaced == 0) || self.has_proof(mark, other)
    }

    fn has_proof(&self, mark: &RowMark, other: &RowMark) -> bool {
        let has_own_time = mark
            .earliest_time()
            .is_some_and(|(time_us, _)| !self.commonplaces().times_us.contains(&time_us));
        !mark.contradicts(other)
            && (mark.shares_uuid(other) || (has_own_time && mark.shares_time(other)))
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
