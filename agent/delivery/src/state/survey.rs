//! Finds the holders and the homes of a server, and tells cheaply whether these have changed.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::Metadata,
    path::{Path, PathBuf},
};

use holders::copies::{Settings, state::can_hold};
use snapshot::home::is_home;
use system::Status;

use super::{
    contents::PLANS,
    format::{Digest, hash},
};
use crate::{
    DeliveryError, account::State, files, homes, roster::Roster, rounds::RoundLog, server_holders,
};

pub(super) struct Survey {
    pub(super) roster: Roster,
    /// First the one that the server serves.
    pub(super) directories: Vec<PathBuf>,
    /// Hosted homes, with false for those that are gone, damaged or older than the roster.
    pub(super) homes: BTreeMap<PathBuf, bool>,
}

/// Returns the directories, buckets and peers that get the state. None gets a shared state: the backups of its database protect that.
#[must_use]
pub fn holders(server: &Path) -> Vec<Settings> {
    if store::backing::of(server).is_some() {
        return Vec::new();
    }
    let mut holders = server_holders::list(server);
    holders.retain(|one| can_hold(&one.address));
    holders
}

/// Returns a value that changes with each log, account and plan of a server, or `None` if no holder gets its state. Writes nothing.
#[must_use]
pub fn stamp(server: &Path) -> Option<[u8; 32]> {
    holders(server).first()?;
    let mut all = vec![server.to_owned(), RoundLog::path_in(server)];
    for directory in BTreeSet::from_iter(homes::named_directories(server)) {
        all.extend(homes::paths(&directory).unwrap_or_default());
    }
    let stamps: Vec<_> = all
        .iter()
        .map(|home| home_stamp(home).into_array())
        .collect();
    Some(hash(stamps.as_flattened()).into_array())
}

pub(super) fn home_stamp(home: &Path) -> Digest {
    let files = [
        State::path(home),
        files::path(home, "row.json"),
        tlog::paths::own_dir(home).join("checkpoint"),
        tlog::hosted::pause_file(home),
        home.join(homes::SETTINGS),
        home.join(PLANS),
        home.join("recipients.txt"),
        home.join("log/policy.txt"),
        home.join("subjects"),
    ];
    hash(
        files
            .map(|file| {
                file.metadata()
                    .map_or(0, |file| file_stamp(&file))
                    .to_le_bytes()
            })
            .as_flattened(),
    )
}

pub(super) fn file_stamp(file: &Metadata) -> u64 {
    let file = Status::from(file);
    file.changed.packed() ^ file.inode.rotate_left(44) ^ file.size.rotate_left(20)
}

impl Survey {
    pub(super) fn of(server: &Path) -> Result<Self, DeliveryError> {
        let roster = Roster::open(server)?;
        roster.refresh()?;
        let mut directories = homes::named_directories(server);
        directories.retain(|one| !homes::is_bare(one));
        directories.extend(roster.directories()?);
        let mut seen = BTreeSet::new();
        directories.retain(|one| seen.insert(one.clone()));
        if directories
            .iter()
            .map(PathBuf::as_path)
            .chain([roster.home()])
            .any(|path| path.to_str().is_none())
        {
            return Err(DeliveryError::not_allowed(
                "the path of a home is not UTF-8",
                "rename its directory",
            ));
        }
        let present = directories
            .iter()
            .flat_map(|one| homes::paths(one).unwrap_or_default());
        let mut homes: BTreeMap<_, _> = present
            .filter(|path| is_home(path) && path != roster.home())
            .map(|path| (path, true))
            .collect();
        homes.extend(
            roster
                .tenants()?
                .into_iter()
                .map(|one| (one.path, one.defect.is_none() && !one.is_behind)),
        );
        Ok(Self {
            roster,
            directories,
            homes,
        })
    }

    /// Iterates over the homes that get deliveries.
    pub(super) fn tenants(&self) -> impl Iterator<Item = &PathBuf> {
        self.homes
            .keys()
            .filter(|home| tlog::hosted::is_hosted(home))
    }
}
