//! Answers of IPFS Cluster: no answer without a pinned peer counts as a copy, and no message can control a terminal.

use holders::cluster::answer::{self, Pin, Replicas};

const ROOT: &str = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";

pub(crate) fn run(bytes: &[u8]) {
    let root = ROOT.parse().expect("a CID");
    let pin = Pin::parse(bytes, &root).unwrap_or(Pin {
        root,
        name: String::new(),
        factors: (-1, -1),
        is_recursive: true,
        allocations: Vec::new(),
    });
    let message = match Replicas::parse(bytes, &pin) {
        Ok(replicas) => {
            assert!(!replicas.are_enough() || (replicas.pinned > 0 && pin.is_recursive));
            replicas.error
        }
        Err(message) => Some(message),
    };
    let others = [
        answer::receivers(bytes, &root).err(),
        answer::daemon_addresses(bytes).err(),
    ];
    for message in others.into_iter().chain([message]).flatten() {
        assert!(!message.contains(char::is_control));
    }
}
