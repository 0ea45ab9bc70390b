//! The index of log archives.

use protocol::log::archive::ArchiveIndex;

pub(crate) fn run(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(index) = text.parse::<ArchiveIndex>() {
        assert_eq!(index.to_string(), text);
        for archived in index.archives() {
            assert_eq!(index.of_entry(archived.first), Some(archived));
            assert_eq!(index.of_entry(archived.end - 1), Some(archived));
        }
    }
}
