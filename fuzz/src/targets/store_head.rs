//! The head of a store in a bucket. The pages of its index have the same entries.

pub(crate) fn run(bytes: &[u8]) {
    if let Some(encoded) = store::recode_head(bytes) {
        assert_eq!(encoded, bytes);
    }
}
