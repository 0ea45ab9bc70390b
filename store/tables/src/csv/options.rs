//! Options that settle how a CSV file is read.

use std::{fmt, str::FromStr};

use protocol::{dialect::Dialect, text::Encoding};

/// Parts of the dialect that the user has named. The reader detects the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CsvOptions {
    pub separator: Option<Separator>,
    pub encoding: Option<Encoding>,
    /// Number of lines above the table, as a text editor counts them.
    pub skip_lines: Option<u64>,
    /// True if the table begins with the names of its columns.
    pub header: Option<bool>,
    /// Removes the spaces around values.
    pub trim: bool,
    /// Leaves out the rows that have no value.
    pub skip_empty_rows: bool,
    /// Fills the rows that have too few values with NULL.
    pub fill_short_rows: bool,
}

impl CsvOptions {
    /// Returns the options that read a file as an export has read it. `None` stands for the dialect of the files that imports write.
    #[must_use]
    pub fn as_recorded(dialect: Option<&Dialect>) -> Self {
        let plain = Dialect::default();
        let dialect = dialect.unwrap_or(&plain);
        // A file that had only ASCII can have got its first accent since.
        let encoding = dialect.encoding.parse().ok();
        Self {
            separator: Separator::new(dialect.separator),
            encoding: encoding.filter(|encoding| *encoding != Encoding::UTF_8),
            skip_lines: Some(dialect.skipped.len() as u64),
            header: Some(dialect.header),
            trim: dialect.trimmed,
            skip_empty_rows: dialect.empty_rows > 0,
            fill_short_rows: dialect.short_rows > 0,
        }
    }
}

/// ASCII character between the values of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Separator(u8);

impl Separator {
    pub const COMMA: Self = Self(b',');
    pub const SEMICOLON: Self = Self(b';');
    /// Separators that are detected, in the order of preference.
    pub(super) const USUAL: [Self; 4] = [Self::COMMA, Self::SEMICOLON, Self(b'\t'), Self(b'|')];

    /// Returns `None` for letters, digits, quotes, line ends and characters beyond ASCII.
    #[must_use]
    pub fn new(character: char) -> Option<Self> {
        let is_valid = !character.is_ascii_alphanumeric() && !"\"\r\n\0".contains(character);
        (character.is_ascii() && is_valid).then_some(Self(character as u8))
    }

    pub(super) fn byte(self) -> u8 {
        self.0
    }
}

impl FromStr for Separator {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let character = match text.to_ascii_lowercase().as_str() {
            "tab" | "\\t" => Some('\t'),
            "comma" => Some(','),
            "semicolon" => Some(';'),
            "pipe" => Some('|'),
            "space" => Some(' '),
            _ => text.parse().ok(),
        };
        (character.and_then(Self::new))
            .ok_or("not one sign such as ';', nor comma, semicolon, tab, pipe or space")
    }
}

/// Writes the separator as it is typed in a shell.
impl fmt::Display for Separator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            b'\t' => f.write_str("tab"),
            byte => write!(f, "{:?}", char::from(byte)),
        }
    }
}
