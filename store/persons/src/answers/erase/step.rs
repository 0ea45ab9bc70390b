//! The actions of an erasure, as the operator sees them.

use serde::Serialize;

/// Effect of an erasure on a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Delete,
    Overwrite,
    /// Overwrites a row that cannot be deleted, because remaining rows refer to it.
    OverwriteNeeded,
    /// Keeps a row with a legal ground.
    Keep,
    /// Keeps a row that has nothing left to overwrite.
    KeepOverwritten,
    /// Removes a reference to the person, or an identifier of the person, from a row of somebody else.
    Unlink,
    /// Does not change a linked row that may belong to others.
    Leave,
    /// Does not change a row that only the person uses, because the map does not say so.
    LeaveOwn,
    /// Keeps a row of the person that other tenants still need.
    KeepForTenants,
    /// Does not change a row of the person that the tenant of the request does not have.
    LeaveOutside,
}

impl Action {
    /// Returns true if the row has no data of the person afterwards.
    pub(super) fn erases(self) -> bool {
        matches!(
            self,
            Self::Delete | Self::Overwrite | Self::OverwriteNeeded | Self::KeepOverwritten
        )
    }
}

/// Action that applies to some rows of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    pub table: String,
    pub action: Action,
    pub rows: u64,
    /// Ground for keeping the rows. With [`Action::KeepForTenants`], it is set if the tenant of the request keeps them too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ground: Option<String>,
    /// Last day on which one of the rows is kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}
