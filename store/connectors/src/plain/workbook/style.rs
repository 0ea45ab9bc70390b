//! Styles of cells. All workbooks have the same.

use std::sync::LazyLock;

use rust_xlsxwriter::Format;

/// Maximum number of decimals that a spreadsheet shows.
pub(super) const DECIMALS_MAX: usize = 30;
/// Formats of the styles from `DATE` on.
const TIME_FORMATS: [&str; 7] = [
    r"yyyy\-mm\-dd",
    r"hh:mm:ss",
    r"hh:mm:ss.000",
    r"yyyy\-mm\-dd\ hh:mm:ss",
    r"yyyy\-mm\-dd\ hh:mm:ss.000",
    r#"yyyy\-mm\-dd\ hh:mm:ss" UTC""#,
    r#"yyyy\-mm\-dd\ hh:mm:ss.000" UTC""#,
];
/// Built-in format that keeps a cell text even when somebody edits it.
const TEXT_FORMAT: u8 = 49;
const PALE_YELLOW: u32 = 0xff_f2_cc;

static FORMATS: LazyLock<Vec<Format>> = LazyLock::new(|| {
    let text = || Format::new().set_num_format_index(TEXT_FORMAT);
    let first = [
        Format::new(),
        text(),
        text().set_bold(),
        text().set_background_color(PALE_YELLOW),
    ];
    let fixed = (0..=DECIMALS_MAX).map(|decimals| format!("{:.decimals$}", 0.0));
    let codes = TIME_FORMATS.map(String::from).into_iter().chain(fixed);
    first
        .into_iter()
        .chain(codes.map(|code| Format::new().set_num_format(code)))
        .collect()
});

/// Position in the list of styles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Style(usize);

impl Style {
    pub(super) const GENERAL: Self = Self(0);
    pub(super) const TEXT: Self = Self(1);
    pub(super) const HEADER: Self = Self(2);
    /// Text that continues in other cells.
    pub(super) const CONTINUED: Self = Self(3);
    pub(super) const DATE: Self = Self(4);
    pub(super) const TIME: Self = Self(5);
    pub(super) const TIMESTAMP: Self = Self(7);
    pub(super) const UTC: Self = Self(9);

    /// Returns the variant of `TIME`, `TIMESTAMP` or `UTC` that shows milliseconds.
    pub(super) fn with_milliseconds(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns the style that shows all digits of a number with at most [`DECIMALS_MAX`] decimals.
    pub(super) fn fixed(decimals: usize) -> Self {
        Self(Self::DATE.0 + TIME_FORMATS.len() + decimals)
    }

    pub(super) fn format(self) -> &'static Format {
        &FORMATS[self.0]
    }
}
