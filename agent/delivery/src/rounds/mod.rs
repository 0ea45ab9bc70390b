//! The log of rounds, in which each entry has one root over the logs of all tenants.
//!
//! ```text
//! operator: hosted logs -> collect -> seal -> own, leaves -> prover ==> standing :tenant
//!                                     guard -^   '-> replica <== parts ==> replica :anybody
//! ```

pub mod audit;
pub mod change_files;
mod claims;
mod collect;
pub mod coverage;
pub mod gossip;
mod growth;
pub mod hold;
mod intent;
mod key_change;
mod leaves;
mod own;
mod peers;
mod prover;
pub mod reading;
mod recall;
pub(crate) mod returning;
mod seal;
pub mod standing;
pub mod witness;

pub use self::{
    growth::{Baseline, Growth, Growths},
    key_change::change_key,
    own::RoundLog,
    prover::Prover,
    recall::recall_short_promises,
    seal::{Sealed, seal, seal_if_any, seal_with},
};
pub use crate::replica::Replica;
