//! Snapshots: export, import, verification, and the home with its keys.
//!
//! An export reads a [`source::Source`], encrypts its streams, and writes blocks to the store. An import reads blocks,
//! decrypts them, and writes to a [`target::Target`]. This crate opens no network connection.

pub mod access;
pub mod blocks;
pub mod catalog;
pub mod clock;
pub mod contents;
mod coverage;
mod derived_index;
pub mod diff;
pub mod disk;
pub mod erased;
pub mod export;
pub mod federation;
pub mod forget;
pub mod format1;
pub mod home;
pub mod import;
pub mod isolation;
pub mod keys;
pub mod listing;
pub mod location;
pub mod name;
pub mod objects;
pub mod open;
pub mod places;
pub mod progress;
pub mod prune;
pub mod reading;
mod received;
pub mod retention;
pub mod reusable;
pub mod rewrite;
pub mod seeking;
pub mod source;
pub mod source_names;
pub mod target;
pub mod transfer;
pub mod verify;
pub mod writing;
