//! Adds a tenant from a snapshot that the tenant can have forged, with its schema and its manifest.
//!
//! These rules come on top of those for new ids. They ask only the target's schema and its map.

mod guards;
mod mentions;
mod patterns;
mod receipt;
mod uploads;
mod withheld;

use std::collections::BTreeSet;

use tables::database::Record;

pub(super) use self::guards::settle_dangling;
pub use self::{
    receipt::{Holding, Receipt, TableReceipt},
    uploads::{Placement, UploadFolder},
};
use super::{
    Plan,
    new_values::Moving,
    refusal,
    wanted::{Origin, Wanted},
};
use crate::PrivacyError;

/// Columns of groups.
pub(super) type Columns = BTreeSet<(usize, usize)>;

/// Row of the target that stands for one of the snapshot.
pub(super) struct Match {
    pub(super) group: usize,
    pub(super) row: usize,
    pub(super) found: Record,
}

/// Rows and files of a tenant that joins a database.
#[derive(Debug, Default)]
pub struct Joining {
    /// Has an item for each folder of [`Wanted::distrust`].
    pub placements: Vec<Placement>,
    tenant: String,
    tables: Vec<receipt::Arriving>,
}

impl Wanted {
    /// Lets a plan with new ids take nothing in the snapshot on trust, and place the files in these folders.
    /// The application finds no file through the columns in `not_paths`.
    pub fn distrust(
        &mut self,
        folders: Vec<UploadFolder>,
        not_paths: Vec<String>,
    ) -> Result<(), PrivacyError> {
        if self.origin == Origin::Undo {
            return Err(refusal(
                "the snapshot is that for an undo",
                "name the delivery of the tenant by its CID",
            ));
        }
        self.folders = Some(folders);
        self.not_paths = not_paths;
        Ok(())
    }
}

impl Plan<'_> {
    /// Call this when the rows have their new keys. `replaced` has the columns that have lost values so far.
    pub(super) fn join(
        &mut self,
        wanted: &Wanted,
        rows: &mut [Vec<Moving>],
        matches: &[Match],
        mut replaced: Columns,
    ) -> Result<(), PrivacyError> {
        let Some(folders) = &wanted.folders else {
            return Ok(());
        };
        self.refuse_rows_of_others(rows, matches)?;
        self.refuse_open_references(rows)?;
        self.refuse_adoptions(rows)?;
        replaced.extend(self.withhold(wanted, rows)?);
        self.check_privileges(rows)?;
        self.refuse_high_counters(rows)?;
        let tenant = self
            .tenant()
            .map(|tenant| tenant.value.clone())
            .unwrap_or_default();
        self.joining = Joining {
            placements: self.place_uploads(wanted, folders, &tenant, rows)?,
            tables: receipt::Arriving::all(self.layout(), wanted, rows, &replaced),
            tenant,
        };
        Ok(())
    }
}

fn inserted(rows: &[Moving]) -> impl Iterator<Item = &Moving> {
    rows.iter().filter(|row| row.is_inserted())
}
