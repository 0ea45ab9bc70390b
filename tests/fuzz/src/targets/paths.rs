//! Path indexes: a parsed line is encoded to the same text.

use protocol::paths::PathEntry;

pub(crate) fn run(bytes: &[u8]) {
    for line in bytes.split_inclusive(|&b| b == b'\n') {
        if let Ok(entry) = PathEntry::parse(line) {
            let mut again = Vec::new();
            entry.write(&mut again);
            assert_eq!(again, line);
        }
    }
}
