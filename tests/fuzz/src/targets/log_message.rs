//! Messages between federation members: a decoded message is encoded to the same bytes, and respects the limits.

use protocol::log::replica::{Message, limits};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(message) = Message::decode(bytes) else {
        return;
    };
    assert_eq!(message.encode(), bytes);
    match message {
        Message::Announce(checkpoint) => {
            assert!(checkpoint.to_string().len() <= limits::HEAD_SIZE_MAX);
        }
        Message::Fork(fork) => {
            assert!(fork.to_string().len() <= limits::FORK_MESSAGE_SIZE_MAX);
        }
        Message::Frontiers(frontiers) => {
            assert!(frontiers.heads.len() <= limits::HEADS_PER_MESSAGE_MAX);
        }
        Message::Request(_) => {}
        Message::Range(range) => {
            let size: usize = range.entries.iter().map(Vec::len).sum();
            assert!(size <= limits::RANGE_SIZE_MAX);
            assert!(range.entries.len() <= limits::RANGE_ENTRIES_MAX);
            assert!(range.changes.len() <= limits::CHANGES_MAX);
        }
    }
}
