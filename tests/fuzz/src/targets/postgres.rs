//! Addresses and service files of PostgreSQL, messages of its server, and the SQL of its snapshots.

pub(crate) fn run(input: &[u8]) {
    connectors::postgres::decode_all(input);
}
