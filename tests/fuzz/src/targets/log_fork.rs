//! Fork proofs: a parsed proof is encoded to the same text, and a valid proof contains a contradiction.

use protocol::log::fork::{Evidence, UnverifiedFork};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(fork) = UnverifiedFork::parse(bytes) else {
        return;
    };
    assert_eq!(fork.to_string().as_bytes(), bytes);
    let signers = fork.signers_unverified().clone();
    let Ok(fork) = fork.verify(&signers) else {
        return;
    };
    assert_eq!(fork.to_string().as_bytes(), bytes);
    match fork.evidence() {
        Evidence::Entries(entries) => {
            let [one, two] = [&entries[0], &entries[1]].map(|entry| entry.fields_unverified());
            assert_eq!((one.epoch, one.seq), (two.epoch, two.seq));
            assert_ne!(one, two);
        }
        Evidence::Roots(checkpoints) => {
            let [one, two] = checkpoints.each_ref().map(|c| c.checkpoint_unverified());
            assert_eq!((one.origin(), one.size()), (two.origin(), two.size()));
            assert_ne!(one.root(), two.root());
        }
        Evidence::Growth { checkpoints, .. } => {
            let [one, two] = checkpoints.each_ref().map(|c| c.checkpoint_unverified());
            assert_eq!(one.origin(), two.origin());
            assert!(one.size() < two.size());
        }
    }
}
