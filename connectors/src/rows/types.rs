//! Kinds of columns.

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ColumnType {
    /// A column of a plain file, one of SQLite without a type, or a value in JSON.
    #[default]
    Any,
    Text,
    Integer {
        max: i64,
    },
    /// A number with at most this number of digits before its decimal point.
    Decimal {
        digits: Option<i32>,
    },
    /// A date, with or without a time.
    Date,
    Boolean,
    Uuid,
    Json,
    Binary,
    IpAddress,
    Array,
    Enum {
        name: String,
        labels: Vec<String>,
    },
    /// A type whose syntax this program does not know.
    Other,
}
