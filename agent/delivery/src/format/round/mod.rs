//! Formats of the log of rounds. `docs/round-format.md` specifies them.
//!
//! ```text
//! entries of a tenant -> facts -> changes -> leaves -> map -> entry of the round
//!                                                        '-> proof for one tenant
//! ```

mod changes;
mod entry;
mod facts;
mod fresh;
mod leaf;
mod map;
mod part;
mod proof;
#[cfg(test)]
mod tests;
mod witness_list;

pub use self::{
    changes::{CHANGES_SIZE_MAX, Change, Changes, FORMER_MAX, Leaves},
    entry::{Round, commit_labels, joined_log, joining_subjects},
    facts::{Fact, FactKind, Summary},
    fresh::{FreshChange, FreshPlans, Freshness, parse_fresh_plans},
    leaf::{Label, Leaf, LeafOutcome},
    map::{LeafPath, Map},
    part::{Call, Part},
    proof::{LeafProof, ProvenLeaf},
    witness_list::{WITNESSES_MAX, WitnessList},
};

/// Reason for which the data of a round is refused. It completes the words "the round has".
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the round has {0}")]
pub struct InvalidRound(pub &'static str);

fn encode(value: &impl serde::Serialize) -> Vec<u8> {
    serde_ipld_dagcbor::to_vec(value).expect("plain structures serialize")
}
