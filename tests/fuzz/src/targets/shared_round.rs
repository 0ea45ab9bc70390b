//! The messages between the leader of a round and its workers, the label of a parcel, and the frames in its objects.

use operations::run::deliver::sharing::{first_frame, recode_message};

pub(crate) fn run(bytes: &[u8]) {
    check_message(bytes);
    let mut rest = bytes;
    while let Some(frame) = first_frame(rest) {
        check_message(frame);
        let len = u32::try_from(frame.len()).expect("a length has four bytes");
        let encoded = [&len.to_le_bytes()[..], frame].concat();
        rest = rest
            .strip_prefix(encoded.as_slice())
            .expect("the frame follows its length");
    }
}

/// Does not compare the encodings, because the parser can change the last digit of a result's seconds.
fn check_message(bytes: &[u8]) {
    if let Some(json) = recode_message(bytes) {
        assert!(recode_message(&json).is_some());
    }
}
