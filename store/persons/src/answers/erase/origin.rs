//! Decides whether a source in a snapshot is the database of an erasure. A snapshot has only a name for it, which is not unique.

use std::{collections::BTreeSet, path::Path};

use jiff::Timestamp;
use protocol::manifest::{Engine, SourceMeta};
use serde::{Deserialize, Serialize};
use snapshot::{
    blocks::Blocks,
    catalog::{self, CatalogError, SourceId},
    home::Home,
    open::OpenSnapshot,
};
use store::Store;
use tables::database::{Description, Engines, Location};

use super::list::{Entry, source_tag, tag};
use crate::{StoredMap, failure};
use owners::PrivacyError;

/// Facts about the snapshots of a database, for homes that do not know the addresses of their sources.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Exports {
    /// True if the home knew another database with the same engine and name.
    is_name_shared: bool,
    /// Hashes of the exported sources that their name would not identify.
    sources: BTreeSet<u64>,
}

/// The snapshots that a home exported.
pub(super) struct History {
    /// End of the second in which the newest export began, in milliseconds.
    pub(super) newest_ms: i64,
    sources: Vec<ExportedSource>,
    maps: Vec<Location>,
}

struct ExportedSource {
    tag: u64,
    name: String,
    location: Option<String>,
    /// Argument of `souverain export`, if the source is a whole database.
    argument: Option<String>,
}

impl History {
    pub(super) fn read(home: &Home, engines: &'static dyn Engines) -> Result<Self, PrivacyError> {
        let maps = StoredMap::all(home, engines)?;
        let maps = maps
            .iter()
            .filter_map(|map| engines.locate(&map.database).ok());
        let mut history = Self {
            newest_ms: 0,
            sources: Vec::new(),
            maps: maps.collect(),
        };
        history.add_snapshots(home, engines).map_err(|cause| {
            failure(
                format!("cannot list the snapshots of this home: {cause}"),
                "nothing was erased; check the home with `souverain list`",
            )
        })?;
        Ok(history)
    }

    pub(super) fn exports_of(&self, database: &Description) -> Exports {
        let (SourceMeta { engine, name, .. }, address) =
            (&database.source, tag(&database.identity));
        let (own, others): (Vec<_>, Vec<_>) = self.sources.iter().partition(|source| {
            let known = source
                .location
                .as_deref()
                .and_then(|location| addresses(engine, location));
            known.is_some_and(|known| known.contains(&address))
        });
        let other_maps = self
            .maps
            .iter()
            .filter(|map| map.identity != database.identity);
        let mut urls = others
            .iter()
            .filter_map(|source| source.argument.as_ref())
            .chain(other_maps.map(|map| &map.url));
        let is_name_shared = urls.any(|url| has_name(url, &engine.to_string(), name));
        let unclear = own
            .iter()
            .filter(|source| is_name_shared || source.name != *name);
        Exports {
            is_name_shared,
            sources: unclear.map(|source| source.tag).collect(),
        }
    }

    /// Returns true if the home has a map for a database with this engine and name.
    pub(super) fn has_map(&self, engine: &str, name: &str) -> bool {
        self.maps.iter().any(|map| has_name(&map.url, engine, name))
    }

    fn add_snapshots(&mut self, home: &Home, engines: &dyn Engines) -> Result<(), CatalogError> {
        let store = Store::open_read(home.path(), "erase a person")?;
        for (root, record) in catalog::snapshots(&store)? {
            // Imported snapshots have no ids.
            for (index, (id, name)) in record.source_ids.iter().zip(record.sources).enumerate() {
                let created = record.created.parse().map_or(0, Timestamp::as_millisecond);
                self.newest_ms = self.newest_ms.max(created + 999);
                self.sources.push(ExportedSource {
                    tag: position_tag(&root.to_bytes(), index),
                    name,
                    location: catalog::source_location(&store, id)?,
                    argument: catalog::source_identity(&store, id)?
                        .and_then(|identity| engines.address(&identity)),
                });
            }
        }
        Ok(())
    }
}

/// Everything that a restore knows about the database from which a source was exported.
pub(super) struct Origin {
    position: u64,
    /// Hashes, of which one is that of the address. `None` if the home does not know the address.
    addresses: Option<Vec<u64>>,
    /// Hash of the engine and the name. `None` if two databases in the snapshot had this name.
    name: Option<u64>,
}

impl Origin {
    pub(super) fn of(blocks: &dyn Blocks, snapshot: &OpenSnapshot, index: usize) -> Self {
        let sources = &snapshot.manifest.sources;
        let location = || {
            let store = blocks.store()?;
            let ids: Vec<SourceId> = catalog::snapshot(store, &snapshot.root).ok()??.source_ids;
            catalog::source_location(store, ids.get(index)?).ok()?
        };
        let source = &sources[index];
        // An export numbers equal names: `shop`, `shop-2`.
        let is_numbered = |other: &SourceMeta| {
            let parts = other.name.rsplit_once('-');
            other.engine == source.engine
                && parts.is_some_and(|(name, number)| {
                    name == source.name && number.parse::<u32>().is_ok()
                })
        };
        Self {
            position: position_tag(&snapshot.root.to_bytes(), index),
            addresses: location().and_then(|location| addresses(&source.engine, &location)),
            name: (!sources.iter().any(is_numbered)).then(|| source_tag(source)),
        }
    }

    /// Returns true if the source is certainly the database of an erasure.
    pub(super) fn is_database_of(&self, entry: &Entry, exports: &Exports) -> bool {
        exports.sources.contains(&self.position)
            || match &self.addresses {
                Some(addresses) => addresses.contains(&entry.address),
                None => self.name == Some(entry.source) && !exports.is_name_shared,
            }
    }
}

/// Hashes each address with which a [location](catalog::source_location) can begin: that of a tenant or of some tables
/// continues after it. Returns `None` for a copy from a snapshot of another home.
fn addresses(engine: &Engine, location: &str) -> Option<Vec<u64>> {
    let location = location.trim_start_matches("snapshot of ");
    let first = location.split('/').next()?;
    let ends = location
        .match_indices('/')
        .map(|(end, _)| end)
        .chain([location.len()]);
    (first.is_empty() || first.contains(':')).then(|| {
        ends.map(|end| tag(format!("{engine}\0{}", &location[..end]).as_bytes()))
            .collect()
    })
}

fn has_name(url: &str, engine: &str, name: &str) -> bool {
    let path = Path::new(url.split('?').next().unwrap_or_default());
    url.starts_with(engine) && path.file_stem().is_some_and(|stem| stem == name)
}

fn position_tag(root: &[u8], source: usize) -> u64 {
    tag(&[root, &(source as u64).to_be_bytes()].concat())
}
