//! Lists of erasures: a parsed list is encoded to the same bytes.

use privacy::subject::ErasureList;

pub(crate) fn run(bytes: &[u8]) {
    if let Some(list) = ErasureList::parse(bytes) {
        assert_eq!(list.encode().as_bytes(), bytes);
    }
}
