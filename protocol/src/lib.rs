//! Formats, cryptography and rules of Souverain.
//!
//! This crate does not access files, the network or the clock. Its only input besides arguments is randomness from
//! the operating system, for keys and nonces. `docs/format.md` and `docs/log.md` specify what these modules
//! implement.

pub mod aead;
pub mod bitswap;
pub mod block;
pub mod capsule;
pub mod car;
pub mod chunker;
pub mod content;
pub mod dialect;
pub mod fingerprint;
pub mod format1;
pub mod gateway;
mod hashes;
pub mod keys;
pub mod list;
pub mod log;
pub mod manifest;
pub mod migration;
pub mod note;
pub mod paths;
pub mod recover;
pub mod seal;
pub mod selection;
pub mod size;
pub mod snapshot;
pub mod text;
pub mod unixfs;
