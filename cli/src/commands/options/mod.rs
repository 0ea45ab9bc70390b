//! Options that several commands have.

mod gaps;
mod parts;
pub(super) mod replace;
mod trust;

pub(super) use gaps::warn_of_gaps;
pub(super) use operations::copy::StorageOptions;
pub(super) use operations::erasures::{ErasureOptions, Erasures};
pub(super) use operations::restore::{Format as FormatArg, parse_targets};
pub(super) use parts::warn_of_parts;
pub(super) use replace::ReplaceOptions;
pub(super) use trust::TrustOptions;
