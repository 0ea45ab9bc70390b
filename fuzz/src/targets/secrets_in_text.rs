//! Text in the export for a person, which can be a URL, YAML, serialised PHP or JSON.

use privacy::{json::Json, subject::text_without_secrets};

pub(crate) fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    if let Some(cleaned) = text_without_secrets(&text) {
        let is_document = text.starts_with(['{', '[']) && Json::parse(&text).is_some();
        assert!(!is_document || Json::parse(&cleaned).is_some(), "JSON stays JSON");
    }
}
