//! Log entries: a parsed entry is encoded to the same bytes, and no signature verifies with an unrelated key.

use protocol::{
    log::{
        detail::{Details, Disclosure},
        entry::{ENTRY_SIZE_MAX, UnverifiedEntry},
        tree::Edge,
    },
    note::PublicKey,
};

pub(crate) fn run(bytes: &[u8]) {
    if let Ok(details) = Details::parse(bytes) {
        assert_eq!(details.encode(), bytes);
    }
    if let Ok(disclosure) = Disclosure::parse(bytes) {
        assert_eq!(disclosure.encode(), bytes);
    }
    if let Ok(edge) = Edge::from_bytes(bytes) {
        assert_eq!(edge.to_bytes(), bytes);
    }
    let Ok(entry) = UnverifiedEntry::parse(bytes) else {
        return;
    };
    assert_eq!(entry.bytes(), bytes);
    assert!(bytes.len() <= ENTRY_SIZE_MAX);
    // The base point of the curve is a valid public key, but nobody has signed with it.
    let mut key = [0x66; 32];
    key[0] = 0x58;
    let key = PublicKey::new(&key).expect("a point of the curve");
    assert!(entry.verify(&key).is_err());
}
