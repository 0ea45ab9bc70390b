//! Proofs of a leaf: they survive a round trip, and prove nothing about an unrelated label.

use delivery::format::round::{Label, LeafProof};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(proof) = LeafProof::parse(bytes) else {
        return;
    };
    assert!(proof.open(&Label([0x55; 32])).is_err());
    assert_eq!(LeafProof::parse(&proof.encode()), Ok(proof));
}
