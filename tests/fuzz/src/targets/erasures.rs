//! Lists of erasures: a parsed list is encoded to the same bytes. Notes of delivered persons: any bytes can be split.

use persons::{DeliveredPersons, ErasureList};

pub(crate) fn run(bytes: &[u8]) {
    let len = DeliveredPersons::whole_len(bytes);
    assert!(DeliveredPersons::whole_len(&bytes[..len]) <= len);
    if let Some(list) = ErasureList::parse(bytes) {
        assert_eq!(list.encode().as_bytes(), bytes);
    }
}
