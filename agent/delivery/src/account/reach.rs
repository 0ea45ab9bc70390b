//! What the deliveries of a hosted tenant hold besides its own rows, in `HOME/delivery/reach.json`. Erasures of these rows must
//! reach the tenant too.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use cid::Cid;
use persons::{DeliveredPersons, Reach};
use protocol::log::entry::Action;
use serde::{Deserialize, Serialize};

use super::Account;
use crate::{Contents, DeliveryError, files, rules::Delivery};

const FILE: &str = "reach.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reaches {
    /// Reach of all deliveries so far, by the [name of their database](super::Selection::database).
    databases: BTreeMap<String, Reach>,
    /// Index in the log from which all deliveries have notes of their persons, unless the newest one has none.
    /// Earlier releases make no notes, and can leave this member as it is.
    #[serde(default)]
    noted_since: Option<u64>,
}

impl Reaches {
    pub fn read(home: &Path) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&files::path(home, FILE))?.unwrap_or_default())
    }

    #[must_use]
    pub fn of(&self, database: &str) -> Reach {
        self.databases.get(database).cloned().unwrap_or_default()
    }

    /// Returns false only if the file shows that no delivery has included rows of other tenants.
    #[must_use]
    pub fn may_have_foreign_rows(&self) -> bool {
        self.databases.is_empty() || self.databases.values().any(|one| one.has_foreign_rows)
    }

    /// Returns false if no delivery of an earlier release precedes the newest one of this release.
    #[must_use]
    pub fn may_lack_notes(&self) -> bool {
        self.noted_since != Some(0)
    }

    /// Records the reach of a delivery. The caller has the lock of the account.
    pub(super) fn add(
        account: &Account<'_>,
        database: &str,
        mut reach: Reach,
        is_first: bool,
    ) -> Result<(), DeliveryError> {
        let home = account.home;
        let persons = std::mem::take(&mut reach.persons);
        reach.shapes = persons.shapes();
        let path = home.path();
        let mut all = Self::read(path)?;
        let before = all.clone();
        if is_first {
            all.noted_since.get_or_insert(0);
        } else if all.noted_since.is_none() || account.is_newest_unnoted().unwrap_or(true) {
            all.noted_since = Some(account.log()?.head().size);
        }
        let known = all.databases.entry(database.to_owned()).or_default();
        known.extend(reach);
        if all != before {
            files::write_state(&files::path(path, FILE), &all)?;
        }
        persons
            .add_to(home)
            .map_err(DeliveryError::io("write", &DeliveredPersons::path(path)))
    }
}

impl Account<'_> {
    /// Returns the names of the tables in each delivery without notes, or no names if its list is lost.
    pub fn unnoted_tables(&self) -> Result<BTreeSet<BTreeSet<String>>, DeliveryError> {
        let path = self.home.path();
        let end = if self.is_newest_unnoted()? {
            u64::MAX
        } else {
            Reaches::read(path)?.noted_since.unwrap_or(u64::MAX)
        };
        let mut lists = BTreeSet::new();
        if end == 0 {
            return Ok(lists);
        }
        for delivery in self.history()?.deliveries {
            if delivery.seq < end && !delivery.is_frequent {
                let (contents, is_noted) = self.contents_of(&delivery)?.unwrap_or_default();
                if !is_noted {
                    let names = contents.tables.into_iter().map(|table| table.name);
                    lists.insert(names.chain(contents.withheld).collect());
                }
            }
        }
        Ok(lists)
    }

    /// Returns true if the list of the newest delivery is lost, or shows that an earlier release has made it, as in a downgrade.
    fn is_newest_unnoted(&self) -> Result<bool, DeliveryError> {
        let newest = tlog::pick_newest(self.home, &Action::DELIVER, |fields| {
            Delivery::of(Cid::default(), fields)
        })?;
        // Those releases make no frequent deliveries.
        let Some(newest) = newest.filter(|one| !one.is_frequent) else {
            return Ok(false);
        };
        Ok(self
            .contents_of(&newest)?
            .is_none_or(|(_, is_noted)| !is_noted))
    }

    /// See [`Contents::parse_noted`].
    fn contents_of(&self, delivery: &Delivery) -> Result<Option<(Contents, bool)>, DeliveryError> {
        let bytes = files::kept(self.home.path(), &delivery.contents)?;
        Ok(bytes.and_then(|bytes| Contents::parse_noted(&bytes)))
    }
}
