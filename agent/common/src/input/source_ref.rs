//! Names of sources on the command line, by which commands select snapshots.

use std::{collections::BTreeSet, path::Path};

use snapshot::catalog::{self, ListedSnapshot, SnapshotRecord, SourceId};
use store::Store;

use crate::{Error, ErrorCode};

/// A source, given by its name or location.
pub struct SourceRef<'a> {
    name: &'a str,
    ids: BTreeSet<SourceId>,
}

impl<'a> SourceRef<'a> {
    /// Finds the source of the listed snapshots that has a name or location.
    ///
    /// # Errors
    /// Several sources have the name.
    pub fn find(name: &'a str, store: &Store, snapshots: &[ListedSnapshot]) -> Result<Self, Error> {
        let is_path = name.contains('/') || connectors::has_prefix(name.as_ref());
        let path = is_path.then(|| connectors::source_path(name)).flatten();
        let address = is_path
            .then(|| connectors::database::locate(name).ok())
            .flatten();
        let address = address
            .as_ref()
            .and_then(connectors::database::server_address);
        let path = path.as_deref().and_then(Path::to_str).or(address);
        let (mut seen, mut ids, mut locations) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for record in snapshots.iter().map(|listed| &listed.record) {
            for (id, own) in record.source_ids.iter().zip(&record.sources) {
                if !seen.insert(id.clone()) {
                    continue;
                }
                let location = catalog::source_location(store, id)?;
                if location.is_some() && [Some(name), path].contains(&location.as_deref()) {
                    let ids = BTreeSet::from([id.clone()]);
                    return Ok(Self { name, ids });
                }
                if own == name {
                    ids.insert(id.clone());
                    locations.extend(location);
                }
            }
        }
        if ids.len() > 1 {
            let message = format!("{} sources have the name {name}", ids.len());
            let hint = format!("pass the location of one: {}", locations.join(", "));
            return Err(Error::failed(message)
                .with_code(ErrorCode::AmbiguousName)
                .with_hint(hint));
        }
        Ok(Self { name, ids })
    }

    /// Returns true if a snapshot contains the source.
    pub fn is_in(&self, record: &SnapshotRecord) -> bool {
        // The home does not know where the data of a received snapshot was.
        let has_name =
            || record.source_ids.is_empty() && record.sources.iter().any(|own| own == self.name);
        record.source_ids.iter().any(|id| self.ids.contains(id)) || has_name()
    }
}
