//! Manifests: a parsed manifest is encoded to the same text.

use protocol::manifest::Manifest;

pub(crate) fn run(bytes: &[u8]) {
    if let Ok(manifest) = Manifest::parse(bytes) {
        assert_eq!(manifest.encode().as_bytes(), bytes);
    }
}
