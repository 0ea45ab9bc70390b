//! Directories and buckets as holders. Each node has a folder of its own there, with packs of blocks and a record for each
//! snapshot.

mod adopt;
mod check;
mod fetch;
mod finder;
pub mod format;
mod hints;
mod indexes;
pub(crate) mod parallel;
mod probe;
mod ranges;
mod release;
mod skipped;
mod upload;
mod written;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Range,
    sync::Mutex,
};

use bytes::Bytes;
use cid::Cid;
use jiff::{SignedDuration, Timestamp};
use snapshot::clock;
use store::Store;

use self::{
    fetch::Locations,
    format::{pack_file, record_file},
    parallel::{LARGE_REQUESTS, SMALL_REQUESTS, parallel},
    written::{Pack, Snapshot, Written},
};
pub use self::{
    finder::{Finder, Offer},
    ranges::PackReader,
    skipped::Skipped,
};
use super::{
    Caller, Copied, CopyError, Depth, Holder, Settings, Verdict,
    storage::{Stamp, Storage, StorageError},
};
use crate::pull::Scope;

/// Maximum time that a lock lasts longer than it must, so that it is not extended every night.
const LOCK_SLACK_MAX: SignedDuration = SignedDuration::from_hours(10 * 24);

pub(super) struct Packs<'a> {
    caller: Caller<'a>,
    settings: Settings,
    folder: String,
    storage: Storage,
    written: Written,
    /// Reasons why the holder has refused to read files, by their names.
    refusals: Mutex<HashMap<String, String>>,
    warnings: BTreeSet<String>,
}

/// Files that the holder has now, by their names.
type Present = HashMap<String, Stamp>;

/// Dates for object locks.
#[derive(Clone, Copy)]
struct Lock {
    /// A lock that ends earlier must be extended.
    needed: Timestamp,
    /// End of new and extended locks.
    until: Timestamp,
}

impl<'a> Packs<'a> {
    pub(super) fn open(caller: Caller<'a>, settings: &Settings) -> Result<Self, CopyError> {
        let Settings {
            address, options, ..
        } = settings;
        let environment = settings.environment(caller.home, caller.environment);
        let storage = Storage::open(address, options, environment, caller.progress)?;
        Ok(Self {
            caller,
            folder: settings.folder(caller.home),
            storage: storage.expect("the address is a directory or a bucket"),
            written: Written::new(settings.directory(caller.home.path())),
            settings: settings.clone(),
            refusals: Mutex::default(),
            warnings: BTreeSet::new(),
        })
    }

    /// Lists the folder. Without that permission, asks for each of these files, unless there are none.
    fn present(&self, files: Vec<String>) -> Result<Present, CopyError> {
        match self.storage.list(&self.folder) {
            Ok(listed) => return Ok(listed.into_iter().collect()),
            // `object_store` also refuses a listing in which a foreign file has an unusual name.
            Err(StorageError::Denied { .. } | StorageError::Request { .. })
                if !files.is_empty() => {}
            Err(StorageError::Denied { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let found = parallel(SMALL_REQUESTS, files.into_iter(), |file| {
            Ok(self.storage.head(&file)?.map(|stamp| (file, stamp)))
        });
        Ok(found?.into_iter().flatten().collect())
    }

    /// Returns those packs that the holder has as they were written, as far as is known.
    fn present_packs(
        &self,
        present: &Present,
        packs: BTreeMap<String, Pack>,
    ) -> Result<BTreeMap<String, Pack>, CopyError> {
        let undamaged = packs.into_iter().filter(|(_, pack)| !pack.is_damaged);
        let found = parallel(LARGE_REQUESTS, undamaged, |(name, mut pack)| {
            let is_intact = |bytes: &[u8]| pack.index.is_intact(bytes);
            let found = self.confirm(
                present,
                &pack_file(&self.folder, &name),
                pack.stamp.as_ref(),
                is_intact,
            )?;
            if found.is_some() && found != pack.stamp {
                pack.stamp.clone_from(&found);
                self.written.save_pack(&name, &pack)?;
            }
            Ok(found.map(|_| (name, pack)))
        });
        Ok(found?.into_iter().flatten().collect())
    }

    fn has_record(
        &self,
        present: &Present,
        root: &Cid,
        snapshot: &Snapshot,
    ) -> Result<bool, CopyError> {
        let is_intact = |bytes: &[u8]| bytes == snapshot.record.to_bytes();
        let stamp = snapshot.stamps.last().filter(|_| !snapshot.is_damaged);
        Ok(self
            .confirm(present, &record_file(&self.folder, root), stamp, is_intact)?
            .is_some())
    }

    /// Returns the stamp of a file if the holder still has it. Reads a file that was changed or moved to another disk.
    fn confirm(
        &self,
        present: &Present,
        file: &str,
        written: Option<&Stamp>,
        is_intact: impl Fn(&[u8]) -> bool,
    ) -> Result<Option<Stamp>, CopyError> {
        let Some((found, written)) = present.get(file).zip(written) else {
            return Ok(None);
        };
        if found.matches(written) {
            return Ok(Some(written.clone()));
        }
        // The file in the place of a locked one has no lock.
        if found.size != written.size || written.locked_until.is_some() {
            return Ok(None);
        }
        self.caller.stop_if_interrupted()?;
        let bytes = self.read_or_give_up(file, found, 0..found.size)?;
        Ok(bytes
            .filter(|bytes| is_intact(bytes))
            .map(|_| found.clone()))
    }

    /// Reads a range of a file. Returns `None` if the file is missing or too short, or if the holder refuses this one file.
    fn read_or_give_up(
        &self,
        file: &str,
        stamp: &Stamp,
        range: Range<u64>,
    ) -> Result<Option<Bytes>, CopyError> {
        let error = match self.storage.get_listed(file, stamp, range) {
            Err(error) => error,
            Ok(bytes) => return Ok(bytes),
        };
        // Otherwise credentials that have lost a permission would make this node send everything again.
        let reads_others = || stamp.locked_until.is_none() && probe::is_readable(self);
        match error {
            StorageError::Archived { .. } => {}
            StorageError::Denied { .. } | StorageError::Io { .. } if reads_others() => {}
            error => return Err(error.into()),
        }
        let mut refusals = self.refusals.lock().expect("no panic while it is held");
        refusals.insert(file.to_owned(), error.describe());
        Ok(None)
    }

    fn lock(&self) -> Option<Lock> {
        let now = Timestamp::from_second(clock::now().as_second()).ok()?;
        let needed = self
            .settings
            .kept_until(now)
            .filter(|_| self.storage.can_lock())?;
        let slack = SignedDuration::from_secs(needed.duration_since(now).as_secs() / 3);
        let until = needed
            .checked_add(slack.min(LOCK_SLACK_MAX))
            .unwrap_or(needed);
        Some(Lock { needed, until })
    }

    /// Writes a file, and reads its last bytes back: a holder can confirm a file that it has not stored.
    fn put(
        &self,
        file: &str,
        bytes: Bytes,
        tail_len: usize,
        until: Option<Timestamp>,
    ) -> Result<Stamp, CopyError> {
        let tail = bytes.slice(bytes.len() - tail_len..);
        let write = || {
            let stamp = self.storage.put(file, bytes.clone(), until)?;
            let range = stamp.size - tail_len as u64..stamp.size;
            self.storage
                .get(file, &stamp, range)
                .map(|read| (stamp, read))
        };
        let (stamp, read) = match write() {
            // In Azure, a file that replaces an archived one is archived too.
            Err(StorageError::Archived { .. }) if !self.storage.can_lock() => {
                self.storage.delete(file, &Stamp::default())?;
                write()?
            }
            written => written?,
        };
        match read == Some(tail) {
            true => Ok(stamp),
            false => Err(StorageError::Changed(file.to_owned()).into()),
        }
    }

    /// Extends the locks of the record and the packs of a snapshot if they end too early. Returns the end of the first lock.
    fn renew_locks(
        &self,
        root: &Cid,
        snapshot: &mut Snapshot,
        packs: &mut BTreeMap<String, Pack>,
    ) -> Result<Option<Timestamp>, CopyError> {
        let Some(lock) = self.lock() else {
            return Ok(None);
        };
        let is_short = |stamp: &Stamp| stamp.locked_until < Some(lock.needed);
        let used = snapshot
            .record
            .packs
            .iter()
            .filter_map(|(name, _)| packs.get_key_value(name));
        let short: Vec<_> = used
            .filter(|(_, pack)| pack.stamp.as_ref().is_some_and(is_short))
            .collect();
        let renewed = parallel(SMALL_REQUESTS, short.into_iter(), |(name, pack)| {
            let mut pack = pack.clone();
            if let Some(stamp) = &mut pack.stamp {
                stamp.locked_until = Some(self.storage.extend_lock(
                    &pack_file(&self.folder, name),
                    stamp,
                    lock.until,
                )?);
            }
            self.written.save_pack(name, &pack)?;
            Ok((name.clone(), pack))
        })?;
        packs.extend(renewed);
        if let Some(stamp) = snapshot.stamps.last_mut().filter(|stamp| is_short(stamp)) {
            stamp.locked_until = Some(self.storage.extend_lock(
                &record_file(&self.folder, root),
                stamp,
                lock.until,
            )?);
            self.written.save_snapshot(root, snapshot)?;
        }
        let used = snapshot
            .record
            .packs
            .iter()
            .filter_map(|(name, _)| packs.get(name)?.stamp.as_ref());
        Ok(used
            .chain(snapshot.stamps.last())
            .filter_map(|stamp| stamp.locked_until)
            .min())
    }
}

impl Holder for Packs<'_> {
    fn test(&mut self) -> Result<Vec<String>, CopyError> {
        // The test sends little, and must not wait for the time of day.
        let mut unlimited = self.settings.clone();
        if unlimited.options.limit.take().is_some() {
            return Packs::open(self.caller, &unlimited)?.test();
        }
        probe::test(self)
    }

    fn copy(&mut self, root: &Cid) -> Result<Copied, CopyError> {
        upload::copy(self, root)
    }

    fn check(&mut self, roots: &[Cid], depth: Depth) -> Result<Vec<Verdict>, CopyError> {
        check::check(self, roots, depth)
    }

    fn fetch(&mut self, root: &Cid, into: &Store) -> Result<u64, CopyError> {
        let mut locations = Locations::default();
        let packs = self.written.packs()?;
        let mut add = |stamp_of: fn(&Stamp) -> Option<Stamp>| {
            for (name, pack) in &packs {
                if let Some(stamp) = pack.stamp.as_ref().and_then(stamp_of) {
                    locations.add(pack_file(&self.folder, name), stamp, &pack.index);
                }
            }
        };
        add(|stamp| Some(stamp.clone()));
        // A bucket can still have the version of a file that somebody has replaced or deleted.
        add(|stamp| stamp.pinned().filter(|_| stamp.locked_until.is_none()));
        let (progress, mut skipped) = (self.caller.progress, Vec::new());
        let fetched = locations.fetch(
            &self.storage,
            root,
            &Scope::Whole,
            into,
            progress,
            &mut skipped,
        );
        // Otherwise the error names the file that is needed.
        for file in skipped.iter().filter(|_| fetched.is_ok()) {
            tracing::warn!(holder = %self.settings.name, "{file}; other files had its blocks");
        }
        fetched
    }

    fn release(&mut self, root: &Cid, _entry: u64) -> Result<(), CopyError> {
        let warnings = release::release(self, root)?;
        self.warnings.extend(warnings);
        Ok(())
    }

    fn take_warnings(&mut self) -> Vec<String> {
        Vec::from_iter(std::mem::take(&mut self.warnings))
    }
}

/// Returns random bytes.
pub(super) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the operating system has random bytes");
    bytes
}
