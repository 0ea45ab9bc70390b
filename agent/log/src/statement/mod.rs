//! Signed statements about drills and migrations. The log has their digests.

pub mod drill;
pub mod migration;
pub mod stored;
