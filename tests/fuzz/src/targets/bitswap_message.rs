//! Bitswap messages: a decoded message is encoded to bytes that decode to the same message.

use bytes::{Bytes, BytesMut};
use protocol::bitswap::message::WireMessage;

pub(crate) fn run(bytes: &[u8]) {
    let Ok(message) = WireMessage::decode(Bytes::copy_from_slice(bytes)) else {
        return;
    };
    let mut again = BytesMut::new();
    for part in message.encode() {
        again.extend_from_slice(&part);
    }
    assert_eq!(again.len(), message.encoded_len());
    let read = WireMessage::decode(again.freeze()).expect("just written");
    assert_eq!(read, message);
    let count = message.blocks.len();
    assert_eq!(message.verify().expect("small").blocks.len(), count);
}
