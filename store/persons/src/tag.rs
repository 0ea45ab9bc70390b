//! Names a person in the files of a home, without showing who it is.

use snapshot::home::Home;
use zeroize::Zeroizing;

/// Returns a keyed hash of the name of a person.
pub(crate) fn tag(home: &Home, who: &str) -> String {
    let key = home.node_key().derive_secret(b"souverain 1 data subjects");
    let key = Zeroizing::new(key.expect("the key of a node is an Ed25519 key"));
    blake3::keyed_hash(&key, who.to_lowercase().as_bytes()).to_string()
}
