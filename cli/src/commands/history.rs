//! Records verifications and copies of snapshots.

pub(super) use operations::history::{Verified, record_copy, record_verifications};
