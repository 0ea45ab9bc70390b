//! Migration statements: a parsed statement is encoded to the same text.

use protocol::migration::Migration;

pub(crate) fn run(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(migration) = Migration::parse(text) {
        assert_eq!(migration.encode(), text);
    }
}
