//! The use cases of Souverain.

pub mod drill;
pub mod migrate;
