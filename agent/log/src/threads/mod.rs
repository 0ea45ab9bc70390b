//! Threads of a running agent that write to its log: each event, cosignatures, and archives of old entries.

pub mod archiver;
pub mod cosigner;
pub mod recorder;
