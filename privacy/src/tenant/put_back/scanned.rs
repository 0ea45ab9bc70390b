//! Answers lookups in a snapshot with one pass over the table, which is faster than a graph of all its rows.

use std::{collections::HashSet, ops::ControlFlow};

use connectors::database::{Database, Description, LineVisitor, RowCodec, Scan, Term, Test};
use snapshot::source::SourceError;

/// Database without indexes.
pub(super) struct Scanned<'a> {
    pub(super) database: Box<dyn Database + 'a>,
    pub(super) size_bytes: u64,
}

/// A [`Test`] that is fast for many values.
enum Filter<'t> {
    IsNull,
    Integers(Vec<i64>),
    Texts(HashSet<&'t str>),
}

impl Database for Scanned<'_> {
    fn description(&self) -> &Description {
        self.database.description()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        self.database.read_rows(scan, visit)
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        Some(self.size_bytes)
    }

    /// Also passes each row that is malformed, or has a value in an unusual form: a lookup may find too many rows.
    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        let description = self.database.description();
        let codec = RowCodec::new(description.syntax, &description.tables[scan.table]);
        let filters = terms.iter().map(|term| {
            Vec::from_iter(
                term.iter()
                    .map(|(column, test)| (*column, Filter::new(test))),
            )
        });
        let (filters, mut fields) = (Vec::from_iter(filters), Vec::new());
        Some(self.database.read_rows(scan, &mut |line| {
            let is_match = codec.split(line, &mut fields).is_err()
                || filters.iter().any(|term| {
                    (term.iter())
                        .all(|(at, filter)| filter.passes(&codec, &line[fields[*at].clone()]))
                });
            match is_match {
                true => visit(line),
                false => ControlFlow::Continue(()),
            }
        }))
    }
}

impl<'t> Filter<'t> {
    fn new(test: &'t Test) -> Self {
        match test {
            Test::IsNull => Self::IsNull,
            Test::Integers(values) => {
                let mut sorted = values.clone();
                sorted.sort_unstable();
                Self::Integers(sorted)
            }
            Test::Texts(values) => Self::Texts(values.iter().map(String::as_str).collect()),
        }
    }

    fn passes(&self, codec: &RowCodec, field: &[u8]) -> bool {
        if let (Self::Integers(values), Some(integer)) = (self, digits(field)) {
            return values.binary_search(&integer).is_ok();
        }
        match (self, codec.decode(field)) {
            (_, Err(_)) => true,
            (_, Ok(None)) => matches!(self, Self::IsNull),
            (Self::IsNull, _) => false,
            (Self::Integers(values), Ok(Some(value))) => {
                (value.text.parse().ok()).is_none_or(|n| values.binary_search(&n).is_ok())
            }
            (Self::Texts(values), Ok(Some(value))) => {
                values.contains(&*value.text) || values.contains(value.text.trim_end_matches(' '))
            }
        }
    }
}

/// Parses a number of at most 18 digits, which has this form in each syntax.
fn digits(field: &[u8]) -> Option<i64> {
    let add =
        |sum: i64, byte: &u8| (byte.is_ascii_digit()).then(|| sum * 10 + i64::from(byte - b'0'));
    (1..=18)
        .contains(&field.len())
        .then(|| field.iter().try_fold(0, add))?
}
