//! Text: a stream and a whole file decode alike, and the result decodes to itself.

use std::io::Read;

use protocol::text;

pub(crate) fn run(bytes: &[u8]) {
    let mut streamed = String::new();
    let read = text::Reader::new(bytes).read_to_string(&mut streamed);
    let Ok(whole) = text::decode(bytes) else {
        return;
    };
    // The reader chooses the encoding of a longer text from a sample.
    if bytes.len() < 64 << 10 {
        read.expect("the whole file is text");
        assert_eq!(streamed.replace("\r\n", "\n").replace('\r', "\n"), *whole);
    }
    if text::evident_encoding(whole.as_bytes()).is_none() && !whole.contains('\0') {
        assert_eq!(text::decode(whole.as_bytes()), Ok(whole));
    }
}
