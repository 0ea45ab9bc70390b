//! The header of a file in a shared state, and the messages from a child to the host of its cache.

use fleet::decoders::{Header, is_request};

pub(crate) fn run(bytes: &[u8]) {
    if let Some(header) = Header::decode(bytes) {
        assert_eq!(header.encode(), bytes);
    }
    if is_request(bytes) {
        assert!(is_request(&[bytes, b"the next message"].concat()));
    }
}
