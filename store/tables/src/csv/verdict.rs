//! Judges the first line of a table.

use super::{
    Separator,
    header::{Signs, may_be_personal},
    parser::Syntax,
    survey::{Sample, Survey},
};

/// Result of comparing the names of the columns with the rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderVerdict {
    /// The names are not a row, or do not come from a CSV file.
    Names,
    /// The names look like a row that can have personal data.
    Data,
    /// The names are texts above texts, and none is a common name of a column.
    Unclear,
}

impl HeaderVerdict {
    /// Judges lines with commas between their values.
    #[must_use]
    pub fn of(text: &str) -> Self {
        let sample = Sample {
            text,
            line: 1,
            is_whole: true,
        };
        let syntax = Syntax {
            separator: Separator::COMMA,
            cr: false,
            trim: false,
        };
        let rows = Survey::of(sample, syntax).rows;
        let signs = Signs::of(&rows);
        match rows.first() {
            Some(first) if signs.is_data() && may_be_personal(first) => Self::Data,
            _ if signs.names == 0 => Self::Unclear,
            _ => Self::Names,
        }
    }
}
