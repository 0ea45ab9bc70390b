//! Tables that exist in a target: their columns, the values that fit them, and the session that writes rows.

pub mod catalog;
pub mod dialect;
pub(crate) mod engine;
pub mod fit;
pub(crate) mod order;
pub mod session;
pub(crate) mod spellings;
