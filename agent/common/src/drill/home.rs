//! Reads what the home knows about the snapshot of a drill: where its copies and sources are, and who made it.

use std::{collections::BTreeSet, path::PathBuf};

use cid::Cid;
use holders::copies::{Records, Settings};
use jiff::{Timestamp, tz::TimeZone};
use protocol::{
    capsule::Mode,
    log::entry::{Action, EntryFields, Outcome},
};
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
use tlog::{CopyKind, statement::stored};

use super::{Added, Drill, Holder, HolderNames};
use crate::{Error, ErrorCode, input::Age};

/// Knowledge of a home, which is empty if there is none.
#[derive(Default)]
pub(super) struct Known<'a> {
    pub(super) home: Option<&'a Home>,
    pub(super) names: HolderNames,
    record: Option<SnapshotRecord>,
    /// Roots of the listed snapshots with other sources or tags.
    unrelated: BTreeSet<Cid>,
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
    pub(super) fn read(home: Option<&'a Home>, root: &Cid) -> Result<Self, Error> {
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
        let is_unrelated = |other: &&ListedSnapshot| {
            let other = (&other.record.sources, &other.record.tags);
            record
                .as_ref()
                .is_some_and(|own| (&own.sources, &own.tags) != other)
        };
        Ok(Self {
            home: Some(home),
            unrelated: listed
                .iter()
                .filter(is_unrelated)
                .map(|one| one.root)
                .collect(),
            names: HolderNames {
                home: Some(home.path().to_owned()),
                node: Some(home.peer_id()),
                places: Places::read(home.path())?,
                federation: Federation::load(home.path())?,
                added: added(home, root)?,
            },
            capsule: access::kept_capsule(&store, root)?.filter(|_| is_erasable),
            is_own: tlog::has_exported(home, root)?,
            locations: locations.collect::<Result<_, _>>()?,
            full_bytes: newest
                .iter()
                .fold(0, |sum, one| one.record.bytes.saturating_add(sum)),
            record,
        })
    }

    /// Returns the named holders, or else all that the home knows.
    pub(super) fn holders(&self, named: &[String], root: &Cid) -> Result<Vec<Holder>, Error> {
        if !named.is_empty() {
            let holders = named.iter().map(|name| self.names.resolve(name, root));
            return Ok(holders.collect::<Result<Vec<_>, _>>()?.concat());
        }
        let Some(home) = self.home else {
            return Err(Error::usage("there is no home, and no holder was named")
                .with_code(ErrorCode::NoHome)
                .with_hint("pass `--from` with a CAR file, a directory, a gateway or a peer"));
        };
        let copies = tlog::copies(home, &BTreeSet::from([*root]))?.into_iter();
        let files = copies.filter(|copy| copy.kind == CopyKind::Written);
        Ok(self
            .names
            .all(files.filter_map(|copy| copy.holder).collect(), root))
    }

    /// Returns the last drill of a snapshot with the same sources and tags, if it has passed and is not older than `age`.
    pub(super) fn recent_drill(&self, age: Age) -> Result<Option<Drill>, Error> {
        let Some((home, record)) = self.home.zip(self.record.as_ref()) else {
            return Ok(None);
        };
        let has_other_sources = |drill: &Drill| {
            let names = drill.sources.iter().map(|source| &source.name);
            drill.created.is_some() && (drill.tags != record.tags || names.ne(&record.sources))
        };
        // A drill that failed before the decryption names no sources. In doubt, it counts.
        let last = tlog::pick_newest(home, &Action::DRILL, |entry: &EntryFields| {
            if entry.outcome == Outcome::Refused || self.unrelated.contains(entry.subject.first()?)
            {
                return None;
            }
            let digest = entry.subject.get(1);
            let drill = digest.and_then(|digest| stored::stored(home, digest).ok()?);
            (!drill.as_ref().is_some_and(has_other_sources)).then_some(drill)
        })?;
        let now = clock::now();
        let since = now.to_zoned(TimeZone::UTC).checked_sub(age.0).ok();
        Ok(last.flatten().filter(|drill| {
            let times = since.zip(drill.began.parse::<Timestamp>().ok());
            drill.passed()
                && times.is_some_and(|(since, began)| since.timestamp() < began && began <= now)
        }))
    }

    /// Returns true if one of these canonical paths is in the home.
    pub(super) fn contains_any(&self, files: &[PathBuf]) -> bool {
        let home = self.home.and_then(|home| home.path().canonicalize().ok());
        home.is_some_and(|home| files.iter().any(|file| file.starts_with(&home)))
    }
}

fn added(home: &Home, root: &Cid) -> Result<Vec<Added>, Error> {
    let describe = |(settings, records): (Settings, Records)| Added {
        name: settings.name,
        address: settings.address,
        endpoint: settings.options.endpoint,
        has_copy: records.get(root).is_some_and(|copy| copy.since.is_some()),
    };
    let holders = Records::of_all(home.path())?;
    Ok(holders.into_iter().map(describe).collect())
}
