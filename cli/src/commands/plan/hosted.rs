//! Checks for plans in the home of a tenant of `souverain serve`.

pub(super) use serve::hosted::{admit, warn};
