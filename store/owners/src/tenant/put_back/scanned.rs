//! Answers lookups in a snapshot with one pass over the table, which is faster than a graph of all its rows.

use std::{
    collections::HashSet,
    ops::{ControlFlow, Range},
};

use snapshot::source::SourceError;
use tables::{
    database::{Database, Description, LineVisitor, Scan, Term, Test},
    rows::RowCodec,
};

/// Database without indexes.
pub(super) struct Scanned<'a> {
    pub(super) database: Box<dyn Database + 'a>,
    pub(super) size_bytes: u64,
}

/// A [`Test`] that is fast for many values.
enum Filter<'t> {
    IsNull,
    Integers(Integers),
    Texts(HashSet<&'t str>),
}

/// Set of numbers that rejects most others without a search.
struct Integers {
    sorted: Vec<i64>,
    /// Bitmap with a bit for each hash that a number has.
    bits: Vec<u64>,
}

/// Form of the lines of a table. Most lines begin with their numeric keys, which need no look at the rest.
struct NumericStart {
    /// Bytes before the first field.
    prefix: Vec<u8>,
    separator: u8,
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

    /// Also passes each row whose keys are malformed, or have an unusual form: a lookup may find too many rows.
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
        let tested = filters.iter().flatten().map(|(column, _)| column + 1).max();
        let mut start: Option<NumericStart> = None;
        Some(self.database.read_rows(scan, &mut |line| {
            let is_quick = (start.as_ref().zip(tested))
                .is_some_and(|(start, count)| start.split(line, count, &mut fields).is_some());
            let is_split = is_quick || codec.split(line, &mut fields).is_ok();
            if is_split && start.is_none() {
                start = NumericStart::of(line, &fields);
            }
            let is_match = !is_split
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
            Test::Integers(values) => Self::Integers(Integers::new(values)),
            Test::Texts(values) => Self::Texts(values.iter().map(String::as_str).collect()),
        }
    }

    fn passes(&self, codec: &RowCodec, field: &[u8]) -> bool {
        if let (Self::Integers(values), Some(integer)) = (self, digits(field)) {
            return values.contains(integer);
        }
        match (self, codec.decode(field)) {
            (_, Err(_)) => true,
            (_, Ok(None)) => matches!(self, Self::IsNull),
            (Self::IsNull, _) => false,
            (Self::Integers(values), Ok(Some(value))) => {
                (value.text.parse().ok()).is_none_or(|n| values.contains(n))
            }
            (Self::Texts(values), Ok(Some(value))) => {
                values.contains(&*value.text) || values.contains(value.text.trim_end_matches(' '))
            }
        }
    }
}

impl Integers {
    fn new(values: &[i64]) -> Self {
        let mut set = Self {
            sorted: values.to_vec(),
            bits: vec![0; values.len().next_power_of_two()],
        };
        set.sorted.sort_unstable();
        for &value in values {
            let (word, bit) = set.place(value);
            set.bits[word] |= bit;
        }
        set
    }

    fn contains(&self, value: i64) -> bool {
        let (word, bit) = self.place(value);
        self.bits[word] & bit != 0 && self.sorted.binary_search(&value).is_ok()
    }

    fn place(&self, value: i64) -> (usize, u64) {
        // The factor of Fibonacci hashing spreads keys with a regular distance.
        let hash = value.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (
            (hash >> 32) as usize & (self.bits.len() - 1),
            1 << (hash >> 58),
        )
    }
}

impl NumericStart {
    /// Takes the form from a line and its fields, if one byte separates them.
    fn of(line: &[u8], fields: &[Range<usize>]) -> Option<Self> {
        let [first, second, ..] = fields else {
            return None;
        };
        (first.end + 1 == second.start).then(|| Self {
            prefix: line[..first.start].to_vec(),
            separator: line[first.end],
        })
    }

    /// Finds the first `count` fields, if each has only digits and a separator follows it.
    fn split(&self, line: &[u8], count: usize, fields: &mut Vec<Range<usize>>) -> Option<()> {
        let mut start = line
            .starts_with(&self.prefix)
            .then_some(self.prefix.len())?;
        fields.clear();
        for _ in 0..count {
            let end = start
                + line[start..]
                    .iter()
                    .position(|byte| !byte.is_ascii_digit())?;
            (line[end] == self.separator).then_some(())?;
            fields.push(start..end);
            start = end + 1;
        }
        Some(())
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
