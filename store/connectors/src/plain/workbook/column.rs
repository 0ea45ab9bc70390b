//! Columns of a sheet: the type of their cells, and their width.

use super::{
    batch::Stored,
    cell::{Cell, GENERAL_LEN_MAX},
};

/// Limits of the width, in characters. A number or a date that is wider than its column shows as `###`.
const WIDTH_MIN: usize = GENERAL_LEN_MAX;
const WIDTH_MAX: usize = 60;
const TIMESTAMP_WIDTH: usize = "2000-01-01 00:00:00.000 UTC".len();

#[derive(Debug)]
pub(in crate::plain) struct Column {
    pub(super) name: String,
    kind: Kind,
    /// Width in characters.
    pub(super) width: usize,
    /// Number of values that need several cells.
    pub(super) long_values: u64,
}

/// Meaning of the values of a column, beyond what their syntax in the snapshot shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Plain,
    /// Dates and timestamps as text.
    Date,
    /// Times of day as text.
    Time,
    /// Truth values, which SQLite stores as 0 and 1.
    Boolean,
    /// Numbers as text.
    Number,
    /// The first rows decide.
    Unknown,
    /// The first rows decide, in a source that has real numbers too. Whole numbers as text are codes there.
    Loose,
}

impl Column {
    /// Returns a column with a type of PostgreSQL or SQLite, such as `timestamp(3) with time zone`.
    pub(in crate::plain) fn declared(name: &str, sql_type: &str) -> Self {
        let word = sql_type.split(['(', ' ']).next().unwrap_or_default();
        let (kind, width) = match &*word.to_ascii_lowercase() {
            "date" => (Kind::Date, WIDTH_MIN),
            "datetime" | "timestamp" | "timestamptz" => (Kind::Date, TIMESTAMP_WIDTH),
            "time" => (Kind::Time, WIDTH_MIN),
            "bool" | "boolean" => (Kind::Boolean, WIDTH_MIN),
            _ => (Kind::Plain, WIDTH_MIN),
        };
        Self {
            name: name.to_owned(),
            kind,
            width,
            long_values: 0,
        }
    }

    /// Returns a column of SQLite or JSON, where applications keep dates and exact decimals as text.
    pub(in crate::plain) fn loose(name: &str, sql_type: &str) -> Self {
        let mut column = Self::declared(name, sql_type);
        if column.kind == Kind::Plain {
            column.kind = Kind::Loose;
        }
        column
    }

    /// Returns a column of a CSV file, whose values are all text.
    pub(in crate::plain) fn untyped(name: &str) -> Self {
        Self {
            kind: Kind::Unknown,
            ..Self::declared(name, "")
        }
    }

    /// Sets the width, and the kind if it is unknown, from the first values.
    pub(super) fn fit(&mut self, values: &[Stored<'_>]) {
        let texts = values.iter().filter_map(|value| match value {
            Stored::Text(text) | Stored::Number(text) => Some(*text),
            Stored::Null | Stored::Boolean(_) => None,
        });
        let texts: Vec<&str> = texts.filter(|text| !text.is_empty()).collect();
        if matches!(self.kind, Kind::Unknown | Kind::Loose) {
            self.kind = guess(&texts, self.kind);
        }
        if self.kind == Kind::Date && texts.iter().any(|text| text.contains(':')) {
            self.width = TIMESTAMP_WIDTH;
        }
        let width = |text: &str| text.chars().take(WIDTH_MAX).count();
        let widths = texts.into_iter().chain([&*self.name]).map(width);
        self.width = widths.fold(self.width, usize::max);
    }

    pub(super) fn cell<'a>(&self, value: Stored<'a>) -> Cell<'a> {
        let (text, typed) = match (value, self.kind) {
            (Stored::Null, _) => return Cell::Empty,
            (Stored::Boolean(value), _) => return Cell::Boolean(value),
            (Stored::Number(bit @ ("0" | "1")), Kind::Boolean) => return Cell::Boolean(bit == "1"),
            (Stored::Number(text), _) => (text, Cell::number(text)),
            (Stored::Text(text), Kind::Number) => (text, written_number(text)),
            (Stored::Text(text), Kind::Date) => (text, Cell::date(text)),
            (Stored::Text(text), Kind::Time) => (text, Cell::time(text)),
            (Stored::Text(text), _) => (text, None),
        };
        typed.unwrap_or(Cell::Text(text))
    }
}

/// Returns the kind that all texts have. One postcode with a leading zero thus keeps all postcodes text.
fn guess(texts: &[&str], declared: Kind) -> Kind {
    let with_point = || texts.iter().filter(|text| text.contains('.'));
    let may_be_numbers = match with_point().next() {
        // An application that keeps whole numbers as text means codes.
        None => declared == Kind::Unknown,
        Some(_) => declared == Kind::Loose || !with_point().all(|text| may_be_grouped(text)),
    };
    if texts.is_empty() {
        Kind::Plain
    } else if may_be_numbers && texts.iter().all(|text| written_number(text).is_some()) {
        Kind::Number
    } else if texts.iter().all(|text| Cell::date(text).is_some()) {
        Kind::Date
    } else {
        Kind::Plain
    }
}

/// Converts a text that a spreadsheet shows as it is written. `12E3` is more often a code than a number.
fn written_number(text: &str) -> Option<Cell<'_>> {
    Cell::number(text).filter(|_| !text.contains(['e', 'E']))
}

/// Returns true for a number such as `1.250`, whose point separates thousands in German.
fn may_be_grouped(text: &str) -> bool {
    let parts = text.trim_start_matches('-').split_once('.');
    parts.is_some_and(|(whole, fraction)| whole != "0" && whole.len() <= 3 && fraction.len() == 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guesses_a_kind_only_if_all_texts_have_it() {
        for (texts, kind) in [
            (&["1", "-2.50"][..], Kind::Number),
            (&["1.250", "0.125"], Kind::Number),
            (&["2024-02-29", "2024-03-01 12:00:00"], Kind::Date),
            (&["75001", "01000"], Kind::Plain),
            (&["1.250", "980"], Kind::Plain),
            (&["12E3"], Kind::Plain),
            (&["12,50"], Kind::Plain),
            (&["01/02/2024"], Kind::Plain),
            (&[], Kind::Plain),
        ] {
            assert_eq!(guess(texts, Kind::Unknown), kind, "{texts:?}");
        }
        assert_eq!(guess(&["657141.72", "3"], Kind::Loose), Kind::Number);
        assert_eq!(guess(&["2024-02-29"], Kind::Loose), Kind::Date);
        assert_eq!(guess(&["75001"], Kind::Loose), Kind::Plain);
    }
}
