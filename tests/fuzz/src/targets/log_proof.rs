//! Inclusion proofs: a parsed proof is encoded to the same text, and proves nothing about an unrelated leaf.

use protocol::log::{proof::UnverifiedProof, tree::verify_inclusion};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(proof) = UnverifiedProof::parse(bytes) else {
        return;
    };
    assert_eq!(proof.to_string().as_bytes(), bytes);
    let checkpoint = proof.checkpoint_unverified().checkpoint_unverified();
    let (index, size) = (proof.index_unverified(), checkpoint.size());
    let verified = verify_inclusion(&[0; 32], index, size, &[], checkpoint.root());
    assert!(verified.is_err() || size == 1);
}
