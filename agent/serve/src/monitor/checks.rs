//! Remembers the last check of each hosted home in a shared state, so that a new leader need not visit them all.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};

use crate::{
    Time,
    database::{Database, Record},
    error::Result,
};

#[derive(Serialize, Deserialize)]
pub(super) struct Check {
    pub(super) tenant: String,
    pub(super) revision: u64,
    /// Fingerprint of the server's promises.
    pub(super) promises: String,
    /// Time of the next check, even if nothing changes.
    pub(super) next: Time,
}

impl Record for Check {
    const TABLE: &str = "checks";
}

/// Copy of the table, which only the leader changes.
#[derive(Default)]
pub(super) struct Checks(HashMap<String, Check>);

impl Checks {
    pub(super) fn get(&self, name: &str) -> Option<&Check> {
        self.0.get(name)
    }

    pub(super) fn put(&mut self, database: &Database, check: Check) -> Result<()> {
        database.write_cache(|tables| tables.put(&check))?;
        self.0.insert(check.tenant.clone(), check);
        Ok(())
    }

    /// Reads the checks of the last leader, and deletes those of tenants that are not in `names`.
    pub(super) fn retain(&mut self, database: &Database, names: &HashSet<&str>) -> Result<()> {
        if self.0.is_empty() {
            let stored: Vec<Check> = database.read().all("true", &[])?;
            self.0.extend(
                stored
                    .into_iter()
                    .map(|check| (check.tenant.clone(), check)),
            );
        }
        for (name, _) in self.0.extract_if(|name, _| !names.contains(name.as_str())) {
            database.write_cache(|tables| tables.delete::<Check>("tenant = ?", &[&name]))?;
        }
        Ok(())
    }
}
