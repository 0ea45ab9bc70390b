//! Options that several commands have.

mod csv;
mod encryption;
mod gaps;
pub(super) mod replace;
mod rows;
mod selection;
mod trust;

pub(super) use csv::{CsvArgs, describe_dialect};
pub(crate) use encryption::EncryptionOptions;
pub(super) use gaps::warn_of_gaps;
pub(super) use operations::erasures::{
    ErasureOptions, Erasures, last_erasures, read_list, warn_of_lost_erasures,
};
pub(super) use operations::restore::{Format as FormatArg, parse_targets};
pub(super) use operations::{copy::StorageOptions, pin::KuboOptions};
pub(super) use replace::ReplaceOptions;
pub(crate) use rows::RowOptions;
pub(super) use selection::{Selection, describe, warn_of_parts};

pub(super) use trust::TrustOptions;
