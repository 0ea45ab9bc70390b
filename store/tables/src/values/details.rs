//! Limits and collations of types.

use std::ops::RangeInclusive;

/// Properties of a column that the kind of its type does not show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnDetails {
    /// Smallest and largest whole number.
    pub range: Option<RangeInclusive<i128>>,
    /// Maximum size of a text or a binary value in bytes.
    pub bytes_max: Option<usize>,
    /// The engine fills a binary value with zeros up to `bytes_max`.
    pub is_zero_filled: bool,
    /// A value has any number of labels, with commas between them.
    pub is_set: bool,
    /// Rows have the values as bytes that describe a shape.
    pub is_shape: bool,
    /// Number of digits that the engine writes after the point of a decimal or a time.
    pub fraction_len: usize,
    /// The engine keeps JSON as the application wrote it.
    pub keeps_json: bool,
    /// Spaces at the end of a text have no meaning. The engine adds none.
    pub ignores_padding: bool,
    /// `None` if the case of letters counts.
    pub folding: Option<Folding>,
    /// Value that says nothing, exactly as the engine returns it, unless the kind determines it.
    pub neutral: Option<String>,
    /// Times that the column takes beside the zero date, as texts that sort in their order.
    pub times: Option<std::ops::Range<&'static str>>,
    /// Last character up to which the column takes all, and those that it takes above it.
    pub letters: Option<(char, &'static str)>,
}

/// Latin, Greek and Cyrillic letters that a collation considers equal, beside those that differ only in case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Folding {
    pub ignores_accents: bool,
    /// Letters in lower case whose accent counts nevertheless.
    pub accented: &'static str,
    /// Letters that follow no rule, each with the text that it equals.
    pub exceptions: &'static [(char, &'static str)],
}
