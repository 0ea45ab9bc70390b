//! Finds the tenants whose export may have changed. `docs/changes-found.md` describes how.

mod filter;
mod marks;
mod orphans;
mod routes;
mod sums;
mod walk;

pub use marks::{Basis, Marks};
pub use sums::Sums;
