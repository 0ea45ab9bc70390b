//! Records and indexes at a directory or bucket: a parsed one is encoded to the same value, and blocks do not overlap.

use holders::copies::packs::format::{Index, Record, Spot};

pub(crate) fn run(bytes: &[u8]) {
    if let Some(record) = Record::parse(bytes) {
        assert_eq!(Record::parse(&record.to_bytes()), Some(record));
    }
    assert!(bytes.starts_with(&Spot::page_bytes(&Spot::parse_page(bytes))));
    assert!(Index::parse(Index::scan(bytes, 100).as_bytes()).is_some());
    assert!(Index::find(bytes).is_none_or(|index| bytes.ends_with(index.as_bytes())));
    if let Some(index) = Index::parse(bytes) {
        assert_eq!(index.as_bytes(), bytes);
        let mut end = 0;
        for (_, range) in index.blocks() {
            assert!(end < range.start && range.start < range.end);
            end = range.end;
        }
    }
}
