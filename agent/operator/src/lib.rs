//! The operator's side: plans, and the runs that carry them out and deliver to tenants.

pub mod binding;
pub mod plan;
pub mod preview;
pub mod run;
