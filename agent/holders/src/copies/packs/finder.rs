//! Finds the snapshots in a directory or bucket without a home that knows them.
//!
//! An attacker with the credentials can hide locked files behind newer versions or deletions. So this reads every version. It
//! goes on after a file that it cannot read, and notes it.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use cid::Cid;
use jiff::Timestamp;
use snapshot::progress::Progress;
use store::Store;

use super::{
    Skipped,
    fetch::Locations,
    format::{Index, Record, parse_record_file, record_file, short_name},
    parallel::{SMALL_REQUESTS, parallel},
};
use crate::{
    copies::{
        Address, AddressError, CopyError, Environment, Options, is_damage,
        storage::{Stamp, Storage, StorageError},
    },
    pull::Scope,
};

/// Copy that a holder says it has. Anyone with access to the holder can write the record of such a copy.
#[derive(Clone, Debug)]
pub struct Offer {
    pub root: Cid,
    /// Name under which the holder keeps the copies of one node, usually its peer id. Empty if the address names its folder.
    pub owner: String,
    /// Time of the copy, according to the holder. `None` if no version of the record can be read.
    pub since: Option<Timestamp>,
    /// Time of the last upload of the record, by the clock of a bucket. The times of files in a directory prove nothing.
    pub uploaded: Option<Timestamp>,
    /// Snapshots that were exported before this one, although they have later dates.
    pub follows: Vec<Cid>,
}

#[derive(Debug)]
pub struct Finder {
    pub(super) storage: Arc<Storage>,
    progress: Progress,
    /// Versions of each file, the oldest first; `None` without the permission to list.
    pub(super) files: Option<HashMap<String, Vec<Stamp>>>,
    /// Valid versions of the records by their folder and root, the oldest first. An unreadable record has none.
    pub(super) records: BTreeMap<(String, Cid), Vec<(Stamp, Record)>>,
    /// Versions of the packs that were read, by their files.
    pub(super) packs: HashMap<String, Vec<(Stamp, Index)>>,
    pub(super) locations: Locations,
    closed: Vec<String>,
    pub(super) skipped: Vec<Skipped>,
    reported: BTreeSet<Skipped>,
}

impl Finder {
    pub fn open(
        address: &Address,
        options: &Options,
        environment: &Environment,
        progress: &Progress,
    ) -> Result<Self, CopyError> {
        let storage = Storage::open(address, options, environment, progress)?;
        Ok(Self {
            storage: storage
                .ok_or_else(|| AddressError::Malformed(address.to_string()))?
                .into(),
            progress: progress.clone(),
            files: None,
            records: BTreeMap::new(),
            packs: HashMap::new(),
            locations: Locations::default(),
            closed: Vec::new(),
            skipped: Vec::new(),
            reported: BTreeSet::new(),
        })
    }

    /// Returns the snapshots in the folders of all nodes, or only the one with this root, in the order of their copies.
    pub fn snapshots(&mut self, only: Option<&Cid>) -> Result<Vec<Offer>, CopyError> {
        let files = match (self.list_once(), only) {
            (Err(error @ StorageError::Denied { .. }), Some(root)) => {
                self.skipped.push(Skipped::refused("", &error));
                vec![record_file("", root)]
            }
            (listed, _) => listed?,
        };
        self.read_records(&files, only)?;
        Ok(self.offers(only))
    }

    /// Returns the copies of a node, or of all, without those that the last record of each folder names as older. Also
    /// returns the snapshots whose records were believed in this way.
    pub fn newest(&mut self, node: Option<&str>) -> Result<(Vec<Offer>, Vec<Cid>), CopyError> {
        let mut files = self.list_once()?;
        files.retain(|file| {
            parse_record_file(file)
                .is_some_and(|(folder, _)| node.is_none_or(|node| node == folder))
        });
        // Within a second, the later record names more copies.
        files.sort_by_cached_key(|file| {
            let stamp = self.files.as_ref()?.get(file)?.first()?;
            Some((stamp.uploaded.or(stamp.changed), stamp.size))
        });
        let by_folder = files.iter().filter_map(|file| parse_record_file(file));
        let last: BTreeMap<_, _> = by_folder
            .map(|(folder, root)| (folder.to_owned(), root))
            .collect();
        let names = last.iter().map(|(folder, root)| record_file(folder, root));
        self.read_records(&Vec::from_iter(names), None)?;
        let mut believed = Vec::new();
        for key in last {
            // Somebody else may have written a further version.
            let Some([(_, record)]) = self.records.get(&key).map(Vec::as_slice) else {
                continue;
            };
            let is_older = |(folder, root): (&str, Cid)| {
                folder == key.0 && record.after.contains(&short_name(&root))
            };
            let count = files.len();
            files.retain(|file| !parse_record_file(file).is_some_and(is_older));
            believed.extend((files.len() < count).then_some(key.1));
        }
        self.read_records(&files, None)?;
        Ok((self.offers(None), believed))
    }

    /// Returns the roots that have a record, without reading one.
    pub fn roots(&mut self) -> Result<Vec<Cid>, CopyError> {
        let files = self.list_once()?;
        Ok(files
            .iter()
            .filter_map(|file| Some(parse_record_file(file)?.1))
            .collect())
    }

    fn list_once(&mut self) -> Result<Vec<String>, StorageError> {
        match &self.files {
            Some(files) => Ok(BTreeSet::from_iter(files.keys())
                .into_iter()
                .cloned()
                .collect()),
            None => self.list(""),
        }
    }

    /// Returns the copies whose records were read.
    fn offers(&self, only: Option<&Cid>) -> Vec<Offer> {
        let readable = self.records.iter().filter(|(_, valid)| !valid.is_empty());
        let readable: BTreeSet<Cid> = readable.map(|((_, root), _)| *root).collect();
        let mut found = Vec::new();
        for ((folder, root), valid) in &self.records {
            // A file that only has the name of a snapshot does not make its folder a further node.
            if only.is_some_and(|only| only != root)
                || (valid.is_empty() && readable.contains(root))
            {
                continue;
            }
            let versions = self
                .files
                .as_ref()
                .and_then(|files| files.get(&record_file(folder, root)));
            let follows = valid
                .first()
                .into_iter()
                .flat_map(|(_, record)| &record.follows);
            found.push(Offer {
                follows: follows.filter_map(|root| root.parse().ok()).collect(),
                root: *root,
                owner: folder.clone(),
                since: valid.first().map(|(_, record)| record.since),
                uploaded: versions.and_then(|versions| versions.last()?.uploaded),
            });
        }
        found.sort_by_key(|one| one.since);
        found
    }

    /// Fetches the blocks of a snapshot that [`snapshots`](Self::snapshots) returned, and returns their number. It does not
    /// add the snapshot to the list of the store.
    pub fn fetch(&mut self, root: &Cid, scope: &Scope, into: &Store) -> Result<u64, CopyError> {
        self.read_indexes(|other| other == root)?;
        let fetch = |this: &mut Self| {
            let Self {
                locations,
                storage,
                progress,
                skipped,
                ..
            } = this;
            locations.fetch(storage, root, scope, into, progress, skipped)
        };
        match fetch(self) {
            // Its record is unreadable, or other packs may have the blocks too.
            Err(error) if is_damage(&error) && self.read_other_indexes(root)? => fetch(self),
            fetched => fetched,
        }
    }

    /// Returns what could not be read since the last call. Nothing is returned twice.
    pub fn take_skipped(&mut self) -> Vec<Skipped> {
        let mut skipped = std::mem::take(&mut self.skipped);
        skipped.retain(|one| self.reported.insert(one.clone()));
        skipped
    }

    /// Returns the folders of nodes whose records cannot be listed, named as in [`Offer`].
    #[must_use]
    pub fn closed_folders(&self) -> &[String] {
        &self.closed
    }

    /// Lists a folder, and returns the names of its files.
    pub(super) fn list(&mut self, folder: &str) -> Result<Vec<String>, StorageError> {
        let listing = self.storage.list_versions(folder)?;
        // `copy add` has a test of its own for this.
        if let Some(error) = listing.without_versions.filter(|_| folder.is_empty()) {
            self.skipped.push(Skipped {
                file: String::new(),
                reason: format!(
                    "{}; files that were replaced or deleted are not found",
                    error.describe()
                ),
            });
        }
        for (name, error) in listing.closed {
            self.skipped.push(Skipped::refused(&name, &error));
            let node = name.trim_end_matches("snapshots").trim_end_matches('/');
            self.closed
                .extend((!name.ends_with("packs")).then(|| node.to_owned()));
        }
        let mut files: HashMap<String, Vec<Stamp>> = HashMap::new();
        for (file, stamp) in listing.files {
            files.entry(file).or_default().push(stamp);
        }
        let mut names = Vec::from_iter(self.files.insert(files).keys().cloned());
        names.sort();
        Ok(names)
    }

    pub(super) fn versions(&self, file: &str) -> Result<Vec<Stamp>, CopyError> {
        match &self.files {
            Some(files) => Ok(files.get(file).cloned().unwrap_or_default()),
            None => Ok(Vec::from_iter(self.storage.head(file)?)),
        }
    }

    /// Reads the records among some files. Other files are none of this program's business.
    pub(super) fn read_records(
        &mut self,
        files: &[String],
        only: Option<&Cid>,
    ) -> Result<(), CopyError> {
        let named = files
            .iter()
            .filter_map(|file| Some((file, parse_record_file(file)?)));
        let named = named.filter(|(_, (_, root))| only.is_none_or(|only| only == root));
        let named = named.filter(|(_, (folder, root))| {
            !self.records.contains_key(&((*folder).to_owned(), *root))
        });
        let read = parallel(SMALL_REQUESTS, named, |(file, (folder, root))| {
            let (mut valid, mut skipped) = (Vec::new(), Vec::new());
            for stamp in self.versions(file)? {
                let record = match self.storage.get_listed(file, &stamp, 0..stamp.size) {
                    Err(error) if error.is_unreadable_file() => Err(Skipped::refused(file, &error)),
                    bytes => bytes?
                        .and_then(|bytes| Record::parse(&bytes))
                        .ok_or_else(|| {
                            let state = if stamp.size == 0 {
                                "is empty"
                            } else {
                                "is damaged"
                            };
                            Skipped::damaged("record", file, state)
                        }),
                };
                match record {
                    Ok(record) => valid.push((stamp, record)),
                    Err(reason) => skipped.push(reason),
                }
            }
            Ok(((folder.to_owned(), root), valid, skipped))
        })?;
        for (key, valid, skipped) in read {
            if !valid.is_empty() || !skipped.is_empty() {
                self.records.insert(key, valid);
            }
            self.skipped.extend(skipped);
        }
        Ok(())
    }
}
