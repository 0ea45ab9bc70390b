//! What the deliveries of a hosted tenant hold besides its own rows, in `HOME/delivery/reach.json`. Erasures of these rows must
//! reach the tenant too.

use std::{collections::BTreeMap, path::Path};

use privacy::subject::{DeliveredPersons, Reach};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use crate::{DeliveryError, files};

const FILE: &str = "reach.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reaches {
    /// Reach of all deliveries so far, by the [name of their database](super::Selection::database).
    databases: BTreeMap<String, Reach>,
}

impl Reaches {
    pub fn read(home: &Path) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&files::path(home, FILE))?.unwrap_or_default())
    }

    #[must_use]
    pub fn of(&self, database: &str) -> Reach {
        self.databases.get(database).cloned().unwrap_or_default()
    }

    /// Records the reach of a delivery. The caller has the lock of the account.
    pub(super) fn add(home: &Home, database: &str, mut reach: Reach) -> Result<(), DeliveryError> {
        let persons = std::mem::take(&mut reach.persons);
        reach.shapes = persons.shapes();
        let path = home.path();
        let mut all = Self::read(path)?;
        let before = all.of(database);
        let known = all.databases.entry(database.to_owned()).or_default();
        known.extend(reach);
        if *known != before {
            files::write_state(&files::path(path, FILE), &all)?;
        }
        persons
            .add_to(home)
            .map_err(DeliveryError::io("write", &DeliveredPersons::path(path)))
    }
}
