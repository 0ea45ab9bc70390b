//! Reads, proves and verifies logs, and manages the keys, witnesses and auditors of the home's own log.

pub mod archive;
pub mod auditor;
pub mod bundle;
pub mod checkpoint;
pub mod cosign;
pub mod deliveries;
mod details;
mod entry;
pub mod follow;
pub mod forget;
pub mod fork;
mod held_copy;
pub mod key;
mod known_logs;
mod log_option;
pub mod policy;
pub mod prove;
pub mod publish;
mod rounds_file;
pub mod show;
mod show_file;
pub mod verify;

pub use self::{
    details::DetailTexts,
    entry::{Entry, OnEntry},
    log_option::{LogOption, parse_origin},
};
