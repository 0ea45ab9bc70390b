//! Names sources so that the user can tell them apart.

use std::collections::{BTreeMap, BTreeSet};

use snapshot::catalog::{self, CatalogError, SnapshotRecord, SourceId};
use store::Store;

/// Locations of the sources that share a name with another source of the listed snapshots.
#[derive(Debug)]
pub struct SourceLabels {
    locations: BTreeMap<SourceId, String>,
}

impl SourceLabels {
    pub fn read(store: &Store) -> Result<Self, CatalogError> {
        let mut named: BTreeMap<String, BTreeSet<SourceId>> = BTreeMap::new();
        for (_, record) in catalog::snapshots(store)? {
            for (name, id) in record.sources.into_iter().zip(record.source_ids) {
                named.entry(name).or_default().insert(id);
            }
        }
        let mut locations = BTreeMap::new();
        for id in named.into_values().filter(|ids| ids.len() > 1).flatten() {
            let location = catalog::source_location(store, &id)?;
            let location = location.unwrap_or_else(|| "unknown location".to_owned());
            locations.insert(id, location);
        }
        Ok(Self { locations })
    }

    /// Returns the names of the sources of a snapshot. Names that are not unique are followed by the path or address.
    pub fn of(&self, record: &SnapshotRecord) -> Vec<String> {
        let names = record.sources.iter().enumerate();
        let names = names.map(|(place, name)| {
            let id = record.source_ids.get(place);
            match id.and_then(|id| self.locations.get(id)) {
                Some(location) => format!("{name} ({location})"),
                None => name.clone(),
            }
        });
        names.collect()
    }
}
