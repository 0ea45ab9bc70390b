//! Checkpoints: a parsed checkpoint is encoded to the same text.

use protocol::log::{
    checkpoint::{Checkpoint, UnverifiedCheckpoint},
    cosignature::{self, CosignerKey},
    tree::TREE_SIZE_MAX,
};

pub(crate) fn run(bytes: &[u8]) {
    if let Ok(key) = String::from_utf8_lossy(bytes).parse::<CosignerKey>() {
        assert_eq!(key.to_string().parse(), Ok(key));
    }
    let Ok(checkpoint) = UnverifiedCheckpoint::parse(bytes) else {
        return;
    };
    assert_eq!(checkpoint.to_string().as_bytes(), bytes);
    let said = checkpoint.checkpoint_unverified();
    assert!(said.size() <= TREE_SIZE_MAX);
    if said.extensions().is_empty() {
        let again = Checkpoint::new(said.origin().clone(), said.size(), *said.root());
        assert_eq!(again.as_ref(), Ok(said));
    }
    // The base point of the curve is a valid public key, but nobody has signed with it.
    let mut key = [0x66; 32];
    key[0] = 0x58;
    for line in checkpoint.note().signatures() {
        if let Ok(key) = CosignerKey::new(line.name(), &key) {
            assert!(cosignature::verify(checkpoint.note(), &key).is_err());
        }
    }
}
