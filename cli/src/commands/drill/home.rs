//! Reads what the home knows about the snapshot of a drill: where its copies and sources are, and who made it.

use std::{collections::BTreeSet, path::PathBuf};

use agent::{
    drill::{self, Drill, Holder, HolderNames},
    log::{self, CopyKind},
};
use cid::Cid;
use jiff::{Timestamp, tz::TimeZone};
use protocol::capsule::Mode;
use snapshot::{
    access,
    catalog::{self, ListedSnapshot, SnapshotRecord},
    clock,
    federation::Federation,
    home::Home,
    places::Places,
    retention,
};
use store::Store;

use crate::{errors::CliError, input::Age};

/// Knowledge of a home, which is empty if there is none.
#[derive(Default)]
pub(super) struct Known<'a> {
    pub(super) home: Option<&'a Home>,
    pub(super) names: HolderNames,
    record: Option<SnapshotRecord>,
    /// Capsule of an erasable snapshot.
    pub(super) capsule: Option<Vec<u8>>,
    /// True if this home exported the snapshot.
    pub(super) is_own: bool,
    /// Path or address of each source.
    pub(super) locations: Vec<Option<String>>,
    /// Size of the newest snapshots of all sources.
    pub(super) full_bytes: u64,
}

impl<'a> Known<'a> {
    pub(super) fn read(home: Option<&'a Home>, root: &Cid) -> Result<Self, CliError> {
        let Some(home) = home else {
            return Ok(Self::default());
        };
        let store = Store::open_read(home.path(), "drill")?;
        let record = catalog::snapshot(&store, root)?;
        let ids = record.iter().flat_map(|record| &record.source_ids);
        let locations = ids.map(|id| catalog::source_location(&store, id));
        let is_erasable = record
            .as_ref()
            .is_some_and(|record| record.mode == Mode::Erasable);
        let listed = catalog::listed(&store)?;
        let newest = retention::newest(&listed).into_keys();
        let mut newest: Vec<&ListedSnapshot> = newest.map(|place| &listed[place]).collect();
        newest.dedup_by(|a, b| a.has_same_data(b));
        Ok(Self {
            home: Some(home),
            names: HolderNames {
                home: Some(home.path().to_owned()),
                places: Places::read(home.path())?,
                federation: Federation::load(home.path())?,
            },
            capsule: access::kept_capsule(&store, root)?.filter(|_| is_erasable),
            is_own: log::has_exported(home, root)?,
            locations: locations.collect::<Result<_, _>>()?,
            full_bytes: newest
                .iter()
                .fold(0, |sum, one| one.record.bytes.saturating_add(sum)),
            record,
        })
    }

    /// Returns the named holders, or else all that the home knows.
    pub(super) fn holders(&self, named: &[String], root: &Cid) -> Result<Vec<Holder>, CliError> {
        if !named.is_empty() {
            let holders = named.iter().map(|name| self.names.resolve(name, root));
            return Ok(holders.collect::<Result<Vec<_>, _>>()?.concat());
        }
        let Some(home) = self.home else {
            return Err(CliError::usage("there is no home, and no holder was named")
                .with_hint("pass `--from` with a CAR file, a directory, a gateway or a peer"));
        };
        let copies = log::copies(home, &BTreeSet::from([*root]))?.into_iter();
        let files = copies.filter(|copy| copy.kind == CopyKind::File);
        Ok(self
            .names
            .all(files.filter_map(|copy| copy.holder).collect(), root))
    }

    /// Returns the last drill that a snapshot with the same sources and tags has passed, unless it is older than `age`.
    pub(super) fn recent_drill(&self, age: Age) -> Option<Drill> {
        let (record, now) = (self.record.as_ref()?, clock::now());
        let since = now
            .to_zoned(TimeZone::UTC)
            .checked_sub(age.0)
            .ok()?
            .timestamp();
        let counts = |drill: &Drill| {
            let began = drill.began.parse::<Timestamp>();
            drill.passed()
                && drill.tags == record.tags
                && drill
                    .sources
                    .iter()
                    .map(|source| &source.name)
                    .eq(&record.sources)
                && began.is_ok_and(|began| since < began && began <= now)
        };
        let passed = drill::all_stored(self.home?).filter(counts);
        passed.max_by(|a, b| a.began.cmp(&b.began))
    }

    /// Returns true if one of these canonical paths is in the home.
    pub(super) fn contains_any(&self, files: &[PathBuf]) -> bool {
        let home = self.home.and_then(|home| home.path().canonicalize().ok());
        home.is_some_and(|home| files.iter().any(|file| file.starts_with(&home)))
    }
}
