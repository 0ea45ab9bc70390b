//! Applies the `[owners]` of a map. `docs/owners.md` describes the rules.
//!
//! Both forms of a map become the same model: a tenant column for some tables, and references that own or only link. Without
//! `[owners]`, each reference owns, and each link brings in its whole parent.

mod closure;
pub mod decisions;
mod idle;
mod lines;
mod persons;
mod tally;
mod unfillable;
pub(crate) mod unowned;

pub use self::closure::Reduced;
pub use self::tally::OwnerCount;
pub use self::tally::{referrers, unexplained_rows};
use crate::map::{Missing, Owner};

/// Line of one table, with the positions of its columns.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct TableRule {
    /// `None` if the map does not decide.
    pub owner: Option<Owner>,
    pub missing: Option<Missing>,
    /// Columns that a tenant gets of a row that it refers to, but does not own.
    pub listed: Option<Vec<usize>>,
    /// Columns of `column`, `when` and `via`.
    pub owner_columns: Vec<usize>,
    /// Values of the tenants in a table whose other rows are persons.
    pub when: Vec<(usize, String)>,
    /// Tenant column, with the value that means the same as NULL.
    pub(crate) no_tenant: Option<(usize, String)>,
    /// Rows belong to those that refer to them.
    pub is_part: bool,
    pub(crate) is_purged: bool,
}
