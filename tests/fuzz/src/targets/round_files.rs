//! Files beside a log of rounds: `audit.cache` survives a round trip, and a damaged pack of changes can be read and mended.

use std::fs;

use delivery::rounds::{audit::reencode_cache, change_files};

const INDEX_LEN: usize = 4096;
/// Length of the two slots that come from the input. The rest of it follows the index.
const SLOTS_LEN: usize = 32;

pub(crate) fn run(bytes: &[u8]) {
    if let Some(encoded) = reencode_cache(bytes) {
        assert_eq!(reencode_cache(&encoded), Some(encoded));
    }
    let mut pack = bytes.to_vec();
    if pack.len() >= SLOTS_LEN {
        pack.splice(SLOTS_LEN..SLOTS_LEN, [0; INDEX_LEN - SLOTS_LEN]);
    }
    let scratch = tempfile::tempdir().expect("a directory");
    let directory = scratch.path();
    fs::create_dir(directory.join("changes")).expect("creates");
    fs::write(directory.join("changes/0.pack"), &pack).expect("writes");
    let read = |seq| change_files::read_unverified(directory, seq).expect("damage is no error");
    for changes in (0..2).filter_map(read) {
        assert!(pack.windows(changes.len()).any(|part| part == changes));
    }
    change_files::write(directory, 1, b"mended").expect("appends");
    assert_eq!(read(1), Some(b"mended".to_vec()));
}
