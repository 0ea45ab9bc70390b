//! Styles of cells. All workbooks have the same.

use super::xml::{MAIN, put};

/// Maximum number of decimals that a spreadsheet shows.
pub(super) const DECIMALS_MAX: usize = 30;
/// Formats of the styles from `DATE` on.
const TIME_FORMATS: [&str; 7] = [
    r"yyyy\-mm\-dd",
    r"hh:mm:ss",
    r"hh:mm:ss.000",
    r"yyyy\-mm\-dd\ hh:mm:ss",
    r"yyyy\-mm\-dd\ hh:mm:ss.000",
    r"yyyy\-mm\-dd\ hh:mm:ss&quot; UTC&quot;",
    r"yyyy\-mm\-dd\ hh:mm:ss.000&quot; UTC&quot;",
];
/// Lower numbers belong to the formats that spreadsheets have built in.
const FIRST_FORMAT: usize = 164;
/// Built-in format that keeps a cell text even when somebody edits it.
const TEXT_FORMAT: usize = 49;

/// Position in the list of styles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Style(pub(super) usize);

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
}

/// Returns the content of `styles.xml`.
pub(super) fn sheet() -> String {
    let fixed = (0..=DECIMALS_MAX).map(|decimals| format!("{:.decimals$}", 0.0));
    let formats: Vec<String> = TIME_FORMATS
        .map(String::from)
        .into_iter()
        .chain(fixed)
        .collect();
    let mut xml = format!(
        r#"<styleSheet xmlns="{MAIN}"><numFmts count="{}">"#,
        formats.len()
    );
    for (code, id) in formats.iter().zip(FIRST_FORMAT..) {
        put!(xml, r#"<numFmt numFmtId="{id}" formatCode="{code}"/>"#);
    }
    xml.push_str(concat!(
        r#"</numFmts><fonts count="2"><font><sz val="11"/><name val="Calibri"/></font>"#,
        r#"<font><b/><sz val="11"/><name val="Calibri"/></font></fonts>"#,
        // Excel ignores the first two fills.
        r#"<fills count="3"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill>"#,
        r#"<fill><patternFill patternType="solid"><fgColor rgb="FFFFF2CC"/></patternFill></fill></fills>"#,
        r#"<borders count="1"><border><left/><right/><top/><bottom/><diagonal/></border></borders>"#,
        r#"<cellStyleXfs count="1"><xf numFmtId="0" fontId="0" fillId="0" borderId="0"/></cellStyleXfs>"#,
    ));
    // Format, font and fill of the styles from `GENERAL` to `CONTINUED`.
    let first = [
        (0, 0, 0),
        (TEXT_FORMAT, 0, 0),
        (TEXT_FORMAT, 1, 0),
        (TEXT_FORMAT, 0, 2),
    ];
    let others = (FIRST_FORMAT..).take(formats.len()).map(|id| (id, 0, 0));
    put!(xml, r#"<cellXfs count="{}">"#, first.len() + formats.len());
    for (format, font, fill) in first.into_iter().chain(others) {
        put!(
            xml,
            r#"<xf numFmtId="{format}" fontId="{font}" fillId="{fill}" borderId="0" xfId="0" "#
        );
        xml.push_str(r#"applyNumberFormat="1" applyFont="1" applyFill="1"/>"#);
    }
    xml + r#"</cellXfs><cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>"#
}
