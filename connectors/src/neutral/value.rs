//! Values of columns.

/// Value of one column of a row. It borrows from the row, or from a buffer of its reader.
///
/// Dates and timestamps can also be `infinity` and `-infinity`, have a year of more than four digits, or end with ` BC`.
/// Fractions of seconds have at most six digits, and no zero at their end.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value<'a> {
    Null,
    Boolean(bool),
    Integer(i64),
    /// A number in the syntax of JSON, or `NaN`, `Infinity` or `-Infinity`.
    Decimal(&'a str),
    Float(f64),
    /// Text, which can contain NUL.
    Text(&'a str),
    /// Bytes that the source stores as text, but that are not valid in its encoding.
    MalformedText(&'a [u8]),
    Binary(&'a [u8]),
    /// `2024-02-29`.
    Date(&'a str),
    /// `23:59:59.5`.
    Time(&'a str),
    /// `2024-02-29 23:59:59.5`.
    Timestamp(&'a str),
    /// A timestamp in UTC, without an offset.
    TimestampTz(&'a str),
    /// Lower-case digits with hyphens.
    Uuid(&'a str),
    /// Valid JSON.
    Json(&'a str),
}
