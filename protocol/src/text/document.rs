//! Recognises the documents that an editor saves when a person means to save text.

const STARTS: [(&[u8], &str); 4] = [
    (b"{\\rtf", "rich text (RTF)"),
    (b"PK\x03\x04", "a ZIP file, such as .docx or .odt"),
    (b"\xd0\xcf\x11\xe0", "a document of Microsoft Office"),
    (b"%PDF-", "a PDF document"),
];

/// Returns the kind of document that begins with these bytes, in words that can follow "is".
#[must_use]
pub fn document_kind(bytes: &[u8]) -> Option<&'static str> {
    let found = STARTS.iter().find(|(start, _)| bytes.starts_with(start));
    found.map(|(_, kind)| *kind)
}
