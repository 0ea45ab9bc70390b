//! Deliveries whose entries have come back after a restore, but not their snapshots. Holders can still have copies of them.

use std::{collections::BTreeSet, path::Path};

use serde::{Deserialize, Serialize};

use crate::{DeliveryError, files};

const FILE: &str = "lost.json";

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LostDeliveries {
    /// Indexes in the log.
    pub entries: BTreeSet<u64>,
}

impl LostDeliveries {
    pub fn read(home: &Path) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&files::path(home, FILE))?.unwrap_or_default())
    }

    pub fn write(&self, home: &Path) -> Result<(), DeliveryError> {
        let path = files::path(home, FILE);
        if self.entries.is_empty() {
            return files::remove(&path);
        }
        files::write_state(&path, self)
    }
}
