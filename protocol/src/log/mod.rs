//! Formats and rules of the audit log.
//!
//! This module does no I/O. Callers pass in time, randomness, tiles and signatures.

pub mod archive;
pub mod bundle;
pub mod chain;
pub mod checkpoint;
pub mod cosignature;
pub mod detail;
pub mod entry;
pub mod fork;
pub mod guard;
pub mod keys;
pub mod policy;
pub mod proof;
pub mod replica;
#[cfg(test)]
mod testing;
pub mod tile;
pub mod tree;
#[cfg(test)]
mod vectors;
pub mod witness;
