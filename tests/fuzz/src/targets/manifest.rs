//! Manifests: a parsed manifest is encoded to the same text, or to one of the present version that means the same.

use protocol::manifest::{HEADER, Manifest};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(manifest) = Manifest::parse(bytes) else {
        return;
    };
    let text = manifest.encode();
    assert!(text.as_bytes() == bytes || !bytes.starts_with(HEADER.as_bytes()));
    assert_eq!(Manifest::parse(text.as_bytes()).ok(), Some(manifest));
}
