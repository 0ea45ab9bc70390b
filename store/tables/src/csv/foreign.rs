//! Recognises files of other formats that were given as CSV.

use super::CsvError;

const SAVE: &str = "open it in a spreadsheet, and save each sheet as \"CSV UTF-8\" (Excel) or \"Text CSV\" (LibreOffice); \
                    to export the file unchanged, pass only its path";
const UNPACK: &str = "unpack it, or export it unchanged by passing only its path";
const UNCHANGED: &str = "export it unchanged by passing only its path";

/// First bytes, name and advice of each format.
const FORMATS: [(&[u8], &str, &str); 8] = [
    (
        b"PK\x03\x04",
        "a workbook (xlsx, ods) or another ZIP archive",
        SAVE,
    ),
    (
        b"\xd0\xcf\x11\xe0",
        "an Excel workbook (xls, or with a password)",
        SAVE,
    ),
    (b"\x1f\x8b", "compressed with gzip", UNPACK),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd", UNPACK),
    (b"\xfd7zXZ\0", "compressed with xz", UNPACK),
    (
        b"SQLite format 3\0",
        "a SQLite database",
        "name it as `sqlite:PATH`",
    ),
    (b"PAR1\x15", "a Parquet file", UNCHANGED),
    (b"%PDF-", "a PDF document", UNCHANGED),
];

/// Number of bytes that [`check_bytes`] needs.
pub(super) const START_LEN: u64 = 16;

/// Refuses the first bytes of a binary format.
pub(super) fn check_bytes(start: &[u8]) -> Result<(), CsvError> {
    match FORMATS.iter().find(|(mark, ..)| start.starts_with(mark)) {
        Some((_, name, hint)) => Err(refusal(name, hint)),
        None => Ok(()),
    }
}

/// Refuses the start of XML, HTML or JSON. Applications often call a table in HTML an Excel file.
pub(super) fn check_text(text: &str) -> Result<(), CsvError> {
    let start = text.chars().take(4096).filter(|c| !c.is_whitespace());
    let start = start.take(16).collect::<String>().to_ascii_lowercase();
    let begins = |marks: &[&str]| marks.iter().any(|mark| start.starts_with(mark));
    if begins(&["<?xml", "<!doctypehtml", "<html"]) {
        return Err(refusal("a workbook or page in XML or HTML", SAVE));
    }
    match begins(&["{\"", "[{\""]) {
        true => Err(refusal("JSON", "name it as `json:FILE` or `jsonl:FILE`")),
        false => Ok(()),
    }
}

fn refusal(name: &str, hint: &str) -> CsvError {
    CsvError::Unreadable {
        problem: format!("the file is not CSV: it is {name}"),
        hint: hint.to_owned(),
    }
}
