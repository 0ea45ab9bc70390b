//! Losses: differences between a source and the result of its conversion.

use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum LossKind {
    /// Values have another type than the rest of their column.
    MixedTypes,
    NulCharacter,
    MalformedText,
    NotANumber,
    /// Rows have NULL in a primary key, or in a column that must have a value.
    MissingValue,
    /// Values of a primary or unique key are equal after the conversion.
    DuplicateKey,
    /// A foreign key refers to rows that do not exist.
    MissingParent,
    FailedCheck,
    /// The target does not get the values at all, such as those of a generated column that it cannot compute.
    LeftOut,
    InvalidDate,
    /// NaN, infinity, or a year that the target lacks.
    OutOfRange,
    Nanoseconds,
    // Only an existing table causes the kinds below.
    Rounded,
    TooLong,
    WrongType,
    Padding,
    MissingCharacter,
    ChangedJson,
    MissingColumn,
    MissingTable,
}

impl LossKind {
    /// Describes what the rows have.
    #[must_use]
    pub fn cause(self) -> &'static str {
        match self {
            Self::MixedTypes => "a value of another type than the column",
            Self::NulCharacter => "text with a NUL character",
            Self::MalformedText => "text that is invalid in its encoding",
            Self::NotANumber => "NaN, which the target does not have",
            Self::MissingValue => "NULL where the target needs a value",
            Self::DuplicateKey => "a key that becomes equal to that of another row",
            Self::MissingParent => "a reference to a row that does not exist",
            Self::Nanoseconds => "a time with more than six digits after its seconds",
            Self::FailedCheck => "a value that fails a check",
            Self::InvalidDate => "a zero date, or another that the calendar lacks",
            Self::OutOfRange => "NaN, infinity or a year that the target does not have",
            Self::Rounded => "more digits than the column keeps",
            Self::TooLong => "a value that is longer than the column",
            Self::WrongType => "a value that the type of the column does not have",
            Self::Padding => "a value whose end a column of fixed length changes",
            Self::MissingCharacter => "a character that the column does not have",
            Self::ChangedJson => "JSON with a repeated member, or a number that the target rounds",
            Self::MissingColumn => "a value in a column that the target lacks or computes",
            Self::MissingTable => "no table in the target",
            Self::LeftOut => "a value in a column whose type or formula cannot be converted",
        }
    }

    /// Describes what an import writes if the loss is allowed.
    #[must_use]
    pub fn effect(self) -> &'static str {
        match self {
            Self::MixedTypes => "all values become text, or bytes in a column of blobs",
            Self::NulCharacter => "each NUL becomes U+FFFD",
            Self::MalformedText => "invalid bytes become U+FFFD",
            Self::NotANumber => "it becomes the text NaN",
            Self::MissingValue => "the column allows NULL, and a primary key becomes a unique key",
            Self::DuplicateKey => "the key is left out, with the foreign keys that refer to it",
            Self::MissingParent => "the foreign key is left out",
            Self::Nanoseconds => "the time is cut to microseconds",
            Self::FailedCheck => "the check is left out",
            Self::InvalidDate | Self::OutOfRange => "it becomes NULL, which the column then allows",
            Self::Rounded => "a number is rounded, and a time is cut",
            Self::TooLong => "it is cut",
            Self::WrongType => "it becomes NULL",
            Self::Padding => "a text loses its last spaces, and bytes gain zeros",
            Self::MissingCharacter => "it becomes `?`",
            Self::ChangedJson => "the last such member stays, and the number is rounded",
            Self::MissingTable => "the rows are left out",
            Self::LeftOut | Self::MissingColumn => "the values are left out",
        }
    }
}
