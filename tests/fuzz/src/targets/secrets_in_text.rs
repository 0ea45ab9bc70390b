//! Values with secrets in them: a URL, YAML, serialised PHP, JSON, or the binary JSON of SQLite.

use owners::{json::Json, jsonb};
use persons::text_without_secrets;

pub(crate) fn run(input: &[u8]) {
    if let Some(json) = jsonb::decode(input) {
        let bytes = jsonb::encode(&json);
        assert_eq!(jsonb::decode(&bytes), Some(json));
    }
    let text = String::from_utf8_lossy(input);
    if let Some(cleaned) = text_without_secrets(&text) {
        let is_document = text.starts_with(['{', '[']) && Json::parse(&text).is_some();
        assert!(!is_document || Json::parse(&cleaned).is_some(), "JSON stays JSON");
    }
}
