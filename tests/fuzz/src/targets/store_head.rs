//! The head of a store in a bucket, and a pack. The pages of the index have the same entries as the head.

pub(crate) fn run(bytes: &[u8]) {
    if let Some(encoded) = store::recode_head(bytes) {
        assert_eq!(encoded, bytes);
    }
    for (cid, range) in store::intact_blocks(bytes) {
        assert!(protocol::block::check(&cid, &bytes[range]).is_ok());
    }
}
