//! Makes the homes of a server from its state. Signs nothing, and leaves each log of deliveries paused.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    slice,
    sync::atomic::Ordering,
    thread,
};

use holders::copies::{Address, Options, Settings};
use protocol::{keys::ClassIdentity, seal::Opener};
use serde::de::DeserializeOwned;
use snapshot::{keys::Identities, progress::Progress};
use store::private_file;
use system::{access, files::FileExt};
use tlog::hosted;

use super::{
    contents::{self, REUSE_SECRET, SERVICE_DATABASE},
    find::Found,
    format::{Body, CATALOG, OUTSIDE, ROSTER, Record, SERVICE, decode},
    ledger::{LastCopy, Position},
    refill,
    relocate::Relocation,
};
use crate::{DeliveryError, error::random, homes, roster::Roster, rounds::RoundLog, sql_rows};

/// File that completes a home.
const VERSION: &str = "version";
/// Number of homes that get their stores at a time. Most of that time is spent waiting for the disk.
const THREADS: usize = 8;

/// Empty directories, with absolute paths.
pub struct Destination<'a> {
    pub home: &'a Path,
    pub tenants: &'a Path,
    /// Way in which this machine reaches the holder of the state, if that is a directory or bucket.
    pub holder: Option<(Address, Options)>,
    pub progress: &'a Progress,
}

/// Server whose own home no command accepts before [`Unpacked::complete`].
pub struct Unpacked {
    /// New path of each hosted home, by its old one.
    pub homes: BTreeMap<PathBuf, PathBuf>,
    /// Old paths of the homes that the server could not read.
    pub incomplete: Vec<PathBuf>,
    /// Paths in the settings that this machine lacks.
    pub missing: BTreeSet<PathBuf>,
    pub holder: String,
    pub had_identity: bool,
    version: (PathBuf, Vec<u8>),
}

/// Items of a home that are not yet files.
type Held = BTreeMap<String, Vec<u8>>;

impl Found {
    /// Returns the key of the state, or `None` if the identities do not decrypt it.
    #[must_use]
    pub fn key(&self, identities: &Identities) -> Option<ClassIdentity> {
        str::from_utf8(&identities.decrypt(&self.part(0)?.capsule).ok()?)
            .ok()?
            .parse()
            .ok()
    }

    /// Writes the homes. They are durable once the caller has synced their file systems.
    pub fn unpack(
        &self,
        key: &ClassIdentity,
        to: &Destination<'_>,
    ) -> Result<Unpacked, DeliveryError> {
        let layout = self.body(key, self.parts.len() - 1)?.layout;
        let mut relocation = Relocation::new(&layout, to.home, to.tenants);
        let mut all = self.replay(key, &relocation, to.progress)?;
        let roster: Result<Vec<_>, _> = all.values().map(|held| rows(held, ROSTER)).collect();
        Roster::load(to.home, roster?.into_iter().flatten().collect(), |old| {
            relocation.path(old)
        })?;
        let mut own = all.remove(&layout.home).unwrap_or_default();
        let version = (
            to.home.join(VERSION),
            own.remove(VERSION).ok_or_else(unreadable)?,
        );
        let service = rows(&own, SERVICE)?;
        if !service.is_empty() {
            let path = to.home.join(SERVICE_DATABASE);
            sql_rows::load(&mut sql_rows::create(&path)?, service)
                .map_err(sql_rows::failure(&path))?;
        }
        let old_holder = layout
            .holder
            .parse()
            .ok()
            .and_then(|name| Settings::find(to.home, &name).ok());
        relocation.holder = old_holder.zip(to.holder.clone());
        let mut missing = settle(to.home, &own, &relocation)?;
        let (whole, incomplete): (Vec<_>, Vec<_>) = all
            .into_iter()
            .partition(|(_, held)| held.contains_key(VERSION));
        missing.extend(settle_hosted(&whole, &relocation, to.progress)?);
        for directory in relocation.directories().filter(|one| one.exists()) {
            homes::mark(directory, to.home)?;
        }
        if let Some(log) = RoundLog::open(to.home)? {
            hosted::pause(log.path())?;
        }
        let homes: BTreeMap<_, _> = whole
            .iter()
            .map(|(old, _)| (old.clone(), relocation.path(old)))
            .collect();
        Position {
            serial: self.serial,
            is_successor: true,
            paused: homes.values().cloned().collect(),
            recovered: Some(self.update),
            copies: BTreeMap::from([(
                layout.holder.clone(),
                LastCopy::at(self.time.as_millisecond().unsigned_abs()),
            )]),
        }
        .write(to.home)?;
        Ok(Unpacked {
            homes,
            incomplete: incomplete.into_iter().map(|(old, _)| old).collect(),
            missing,
            holder: layout.holder,
            had_identity: layout.has_identity,
            version,
        })
    }

    fn body(&self, key: &ClassIdentity, index: usize) -> Result<Body, DeliveryError> {
        let open = || {
            Body::parse(
                &Opener::new(slice::from_ref(key))
                    .ok()?
                    .open_bounded(&self.part(index)?.body)
                    .ok()?,
            )
        };
        open().ok_or_else(unreadable)
    }

    /// Writes the files, and returns the other items by the old path of their home.
    fn replay(
        &self,
        key: &ClassIdentity,
        relocation: &Relocation,
        progress: &Progress,
    ) -> Result<BTreeMap<PathBuf, Held>, DeliveryError> {
        let mut all = BTreeMap::<PathBuf, Held>::new();
        // It is `None` for a home in a directory that the server has given up since.
        let mut current = None;
        for index in 0..self.parts.len() {
            stop_if_interrupted(progress)?;
            for record in self.body(key, index)?.records {
                if let Record::Home(old) = record {
                    current = relocation.home(&old).map(|new| (old, new));
                } else if let Some((old, new)) = &current {
                    apply(record, new, all.entry(old.clone()).or_default())
                        .map_err(DeliveryError::io("write to", new))?;
                }
            }
        }
        all.retain(|_, held| !held.is_empty());
        Ok(all)
    }
}

impl Unpacked {
    pub fn complete(&self) -> Result<(), DeliveryError> {
        Ok(snapshot::home::write_private(
            &self.version.0,
            &self.version.1,
        )?)
    }
}

/// Returns true if an item of a state is a row of a database, or the record of a snapshot. For fuzzing.
#[must_use]
pub fn is_row(bytes: &[u8]) -> bool {
    decode::<sql_rows::Row>(bytes).is_some()
        || decode::<refill::CatalogRow>(bytes).is_some_and(|row| row.snapshot().is_some())
}

fn apply(record: Record, home: &Path, held: &mut Held) -> io::Result<()> {
    let removed = match record {
        Record::Write(name, offset, bytes) if name.starts_with('@') || name == VERSION => {
            let item = held.entry(name).or_default();
            item.truncate(offset as usize);
            item.extend_from_slice(&bytes);
            return Ok(());
        }
        Record::Write(name, offset, bytes) => return write(&home.join(name), offset, &bytes),
        Record::Start(name, bytes) => {
            return private_file()
                .open(home.join(name))?
                .write_all_at(&bytes, 0);
        }
        Record::Remove(name) => held
            .remove(&name)
            .map_or_else(|| fs::remove_file(home.join(name)), |_| Ok(())),
        Record::RemoveHome => {
            held.clear();
            fs::remove_dir_all(home)
        }
        Record::Home(_) => Ok(()),
    };
    match removed {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn write(path: &Path, offset: u64, bytes: &[u8]) -> io::Result<()> {
    let open = || private_file().create(true).truncate(false).open(path);
    let file = open().or_else(|_| {
        access::create_private_directories(path.parent().unwrap_or(path))?;
        open()
    })?;
    file.write_all_at(bytes, offset)?;
    file.set_len(offset + bytes.len() as u64)
}

/// Returns the paths that the homes miss.
fn settle_hosted(
    all: &[(PathBuf, Held)],
    relocation: &Relocation,
    progress: &Progress,
) -> Result<Vec<PathBuf>, DeliveryError> {
    let settle_some = |some: &[(PathBuf, Held)]| {
        let mut missing = Vec::new();
        for (old, held) in some {
            stop_if_interrupted(progress)?;
            let home = &relocation.path(old);
            let failed = DeliveryError::io("write to", home);
            write(&home.join(REUSE_SECRET), 0, &random::<32>()?).map_err(&failed)?;
            missing.extend(settle(home, held, relocation)?);
            if hosted::is_hosted(home) {
                write(&hosted::pause_file(home), 0, &[]).map_err(&failed)?;
            }
            write(&home.join(VERSION), 0, &held[VERSION]).map_err(&failed)?;
        }
        Ok(missing)
    };
    thread::scope(|scope| {
        let threads: Vec<_> = all
            .chunks(all.len() / THREADS + 1)
            .map(|some| scope.spawn(move || settle_some(some)))
            .collect();
        let results = threads
            .into_iter()
            .map(|thread| thread.join().expect("no panic while a home is written"));
        Ok(results.collect::<Result<Vec<_>, DeliveryError>>()?.concat())
    })
}

/// Gives a home its store, its maps and the paths of this machine. Returns the paths that it misses.
fn settle(
    home: &Path,
    held: &Held,
    relocation: &Relocation,
) -> Result<BTreeSet<PathBuf>, DeliveryError> {
    refill::create_store(home, rows(held, CATALOG)?)?;
    let mut moved = BTreeMap::new();
    for old in contents::named_files(home) {
        let name = contents::outside_name(&old);
        let present = relocation.path(&old);
        // A map that has survived stays in use, unless it could deliver something else. Nothing outside the homes is written.
        if let Some(bytes) = held.get(&format!("{OUTSIDE}{name}"))
            && !(present.is_file() && fs::read(&present).is_ok_and(|found| found == *bytes))
        {
            let new = home.join("recovered").join(name);
            write(&new, 0, bytes).map_err(DeliveryError::io("write", &new))?;
            moved.insert(old, new);
        }
    }
    relocation.apply(home, &moved)
}

fn rows<T: DeserializeOwned>(held: &Held, prefix: &str) -> Result<Vec<T>, DeliveryError> {
    held.iter()
        .filter(|(name, _)| name.starts_with(prefix))
        .map(|(_, bytes)| decode(bytes).ok_or_else(unreadable))
        .collect()
}

fn stop_if_interrupted(progress: &Progress) -> Result<(), DeliveryError> {
    if progress.stop.load(Ordering::Relaxed) {
        return Err(DeliveryError::Interrupted);
    }
    Ok(())
}

fn unreadable() -> DeliveryError {
    DeliveryError::not_allowed(
        "cannot read the state of the server",
        "use the version of souverain that the server had, or a later one",
    )
}
