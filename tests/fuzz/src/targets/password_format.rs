//! Password hashes in a database, one in each line.

use masking::transform::PasswordFormat;

pub(crate) fn run(input: &[u8]) {
    for hash in String::from_utf8_lossy(input).lines() {
        assert!(PasswordFormat::of(hash).is_none() || !hash.starts_with(['!', '*']), "a locked account has no format");
    }
}
