//! Sentences about what the snapshot of a tenant lacks: each survives a round trip, and no key or path becomes public.

use protocol::manifest::{SourceInSentences, SourceMeta};
use serde_json::json;

pub(crate) fn run(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let stored = json!({"engine": "sqlite", "name": "s", "selection": {"only": [text]}, "warnings": [text]});
    let stored: SourceInSentences = serde_json::from_value(stored).expect("any text fits");
    let source = SourceMeta::from(stored);
    assert_eq!(SourceMeta::from(SourceInSentences::from(source.clone())), source);

    for omission in source.omissions {
        let public = omission.for_contents();
        assert!(!public.kind.has_private_items() || public.items.is_empty());
    }
}
