//! The root block of a bundle: a parsed bundle is encoded to the same bytes.

use protocol::log::bundle::{BUNDLE_ROOT_SIZE_MAX, Bundle, TrustedKeys, verify};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(bundle) = Bundle::parse(bytes) else {
        return;
    };
    assert_eq!(bundle.encode(), bytes);
    assert!(bytes.len() <= BUNDLE_ROOT_SIZE_MAX);
    // Without its entries, a bundle proves nothing.
    assert!(verify(&bundle, Vec::new(), TrustedKeys::default()).is_err());
}
