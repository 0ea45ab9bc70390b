//! Options that several commands have.

mod csv;
mod encryption;
mod erasures;
mod format;
mod gaps;
pub(super) mod replace;
mod rows;
mod selection;
mod targets;
mod trust;

pub(super) use csv::{CsvArgs, describe_dialect};
pub(crate) use encryption::EncryptionOptions;
pub(super) use erasures::{
    ErasureOptions, Erasures, last_erasures, read_list, warn_of_lost_erasures,
};
pub(super) use format::FormatArg;
pub(super) use gaps::warn_of_gaps;
pub(super) use operations::{copy::StorageOptions, pin::KuboOptions};
pub(super) use replace::ReplaceOptions;
pub(crate) use rows::RowOptions;
pub(super) use selection::{Selection, describe, warn_of_parts};
pub(super) use targets::parse_targets;
pub(super) use trust::TrustOptions;
