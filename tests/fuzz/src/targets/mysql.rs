//! Addresses and option files of MySQL, packets of its server, and the SQL and the rows of its snapshots.

pub(crate) fn run(input: &[u8]) {
    connectors::mysql::decode_all(input);
}
