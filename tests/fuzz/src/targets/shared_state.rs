//! The header of a file in a shared state, the messages from a child to the host of its cache, and the record of a move.

use fleet::decoders::{Header, is_request};
use serve::admin::moving::recode_record;

pub(crate) fn run(bytes: &[u8]) {
    if let Some(header) = Header::decode(bytes) {
        assert_eq!(header.encode(), bytes);
    }
    if let Some(json) = recode_record(bytes) {
        assert_eq!(recode_record(&json), Some(json));
    }
    if is_request(bytes) {
        assert!(is_request(&[bytes, b"the next message"].concat()));
    }
}
