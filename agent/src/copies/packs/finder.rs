//! Finds the snapshots in a directory or bucket without a home that knows them.
//!
//! An attacker with the credentials can hide locked files behind newer versions or deletions. So this reads every version.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::Path,
};

use cid::Cid;
use jiff::Timestamp;
use snapshot::{catalog, clock, progress::Progress};
use store::Store;

use super::{
    fetch::Locations,
    format::{Index, Record, pack_file, parse_record_file, record_file},
    parallel::{SMALL_REQUESTS, parallel},
    upload::{blocks_of, covers},
    written::{Pack, Snapshot, Written},
};
use crate::{
    copies::{
        Address, AddressError, CopyError, Environment, Options, Records, Settings,
        storage::{Stamp, Storage, StorageError},
    },
    pull::Scope,
};

/// Snapshot that a holder has a record of. Anyone with access to the holder can write such a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub root: Cid,
    /// Folder of the node that made the copy, usually its peer id. Empty if the address names the folder.
    pub folder: String,
    pub since: Timestamp,
    /// Minimum end of the object lock.
    pub kept_until: Option<Timestamp>,
}

#[derive(Debug)]
pub struct Finder {
    storage: Storage,
    progress: Progress,
    /// Versions of each file, the oldest first; `None` without the permission to list.
    files: Option<HashMap<String, Vec<Stamp>>>,
    /// Valid versions of the records by their folder and root, the oldest first.
    records: BTreeMap<(String, Cid), Vec<(Stamp, Record)>>,
    /// Versions of the packs that were read, by their files.
    packs: HashMap<String, Vec<(Stamp, Index)>>,
    locations: Locations,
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
            storage: storage.ok_or_else(|| AddressError::Malformed(address.to_string()))?,
            progress: progress.clone(),
            files: None,
            records: BTreeMap::new(),
            packs: HashMap::new(),
            locations: Locations::default(),
        })
    }

    /// Returns the snapshots in the folders of all nodes, or only the one with this root, in the order of their copies.
    pub fn snapshots(&mut self, only: Option<&Cid>) -> Result<Vec<Found>, CopyError> {
        let files = match (self.list(""), only) {
            (Err(StorageError::Denied { .. }), Some(root)) => vec![record_file("", root)],
            (listed, _) => listed?,
        };
        self.read_records(&files, only)?;
        let found = self
            .records
            .iter()
            .filter(|((_, root), _)| only.is_none_or(|only| only == root));
        let found = found.map(|((folder, root), versions)| Found {
            root: *root,
            folder: folder.clone(),
            since: versions[0].1.since,
            kept_until: versions[0].1.kept_until,
        });
        let mut found: Vec<Found> = found.collect();
        found.sort_by_key(|one| one.since);
        Ok(found)
    }

    /// Fetches the blocks of a snapshot that [`snapshots`](Self::snapshots) returned, and returns their number. It does not
    /// add the snapshot to the list of the store.
    pub fn fetch(&mut self, root: &Cid, scope: &Scope, into: &Store) -> Result<u64, CopyError> {
        self.read_indexes(|other| other == root)?;
        self.locations
            .fetch(&self.storage, root, scope, into, &self.progress)
    }

    /// Adds the holder to a home, which takes over a folder with its copies. Those of listed snapshots count as complete if
    /// the packs name all their blocks. Without the permission to list, it finds only the records that were read before.
    pub fn adopt(
        &mut self,
        home: &Path,
        settings: &mut Settings,
        folder: &str,
    ) -> Result<(), CopyError> {
        if self.files.is_none() {
            match self.list(folder) {
                Err(StorageError::Denied { .. }) => {}
                listed => self.read_records(&listed?, None)?,
            }
        }
        settings.options.folder = Some(match folder {
            "" => settings
                .address
                .pop()
                .ok_or_else(|| AddressError::Malformed(settings.address.to_string()))?,
            folder => folder.to_owned(),
        });
        self.records.retain(|(other, _), _| other == folder);
        self.read_indexes(|_| true)?;
        settings.save(home)?;
        let written = Written::new(settings.directory(home));
        let mut packs = written.packs()?;
        let store = Store::open_read(home, "copy")?;
        for ((_, root), versions) in &self.records {
            let (_, record) = versions
                .last()
                .expect("only records with a version are kept");
            // The dates in a record can be forged. With this one, the next check sets a real lock.
            let locked = |stamp: &Stamp| Stamp {
                locked_until: record.kept_until.map(|_| Timestamp::UNIX_EPOCH),
                ..stamp.clone()
            };
            for (name, _) in &record.packs {
                let first = self
                    .packs
                    .get(&pack_file(folder, name))
                    .and_then(|versions| versions.first());
                if let Some((stamp, index)) = first.filter(|_| !packs.contains_key(name)) {
                    let pack = Pack {
                        stamp: Some(locked(stamp)),
                        written_for: root.to_string(),
                        is_damaged: false,
                        index: index.clone(),
                    };
                    written.save_pack(name, &pack)?;
                    packs.insert(name.clone(), pack);
                }
            }
            let snapshot = Snapshot {
                record: record.clone(),
                stamps: versions.iter().map(|(stamp, _)| locked(stamp)).collect(),
                is_damaged: false,
            };
            written.save_snapshot(root, &snapshot)?;
            if catalog::snapshot(&store, root)?.is_some() {
                let is_complete =
                    blocks_of(&store, root).is_ok_and(|blocks| covers(record, &packs, &blocks));
                Records::update(home, &settings.name, |records| {
                    let copy = records.want(root);
                    copy.since = is_complete.then_some(record.since.min(clock::now()));
                })?;
            }
        }
        Ok(())
    }

    /// Lists a folder, and returns the names of its files.
    fn list(&mut self, folder: &str) -> Result<Vec<String>, StorageError> {
        let mut files: HashMap<String, Vec<Stamp>> = HashMap::new();
        for (file, stamp) in self.storage.list_versions(folder)? {
            files.entry(file).or_default().push(stamp);
        }
        Ok(self.files.insert(files).keys().cloned().collect())
    }

    fn versions(&self, file: &str) -> Result<Vec<Stamp>, CopyError> {
        match &self.files {
            Some(files) => Ok(files.get(file).cloned().unwrap_or_default()),
            None => Ok(Vec::from_iter(self.storage.head(file)?)),
        }
    }

    /// Reads the records among some files. Other files, and invalid records, are none of this program's business.
    fn read_records(&mut self, files: &[String], only: Option<&Cid>) -> Result<(), CopyError> {
        let named = files
            .iter()
            .filter_map(|file| Some((file, parse_record_file(file)?)));
        let named = named.filter(|(_, (_, root))| only.is_none_or(|only| only == root));
        let read = parallel(SMALL_REQUESTS, named, |(file, (folder, root))| {
            let mut valid = Vec::new();
            for stamp in self.versions(file)? {
                let bytes = self.storage.get(file, &stamp, 0..stamp.size)?;
                valid.extend(
                    bytes
                        .and_then(|bytes| Record::parse(&bytes))
                        .map(|record| (stamp, record)),
                );
            }
            Ok(((folder.to_owned(), root), valid))
        })?;
        self.records
            .extend(read.into_iter().filter(|(_, valid)| !valid.is_empty()));
        Ok(())
    }

    /// Reads the indexes of the packs that the records of some snapshots name.
    fn read_indexes(&mut self, is_wanted: impl Fn(&Cid) -> bool) -> Result<(), CopyError> {
        let mut unread = BTreeSet::new();
        for ((folder, _), versions) in self.records.iter().filter(|((_, root), _)| is_wanted(root))
        {
            let packs = versions.iter().flat_map(|(_, record)| &record.packs);
            unread.extend(packs.map(|(name, blocks)| (pack_file(folder, name), *blocks)));
        }
        // A forged record can give a pack another number of blocks.
        unread.retain(|(file, blocks)| {
            self.packs
                .get(file)
                .is_none_or(|read| read.iter().all(|(_, index)| index.count() != *blocks))
        });
        let read = parallel(SMALL_REQUESTS, unread.into_iter(), |(file, blocks)| {
            let mut valid = Vec::new();
            for stamp in self.versions(&file)? {
                let bytes = self
                    .storage
                    .get(&file, &stamp, Index::range(stamp.size, blocks))?;
                let mut index = bytes.and_then(|bytes| Index::parse(&bytes));
                if index.is_none() {
                    let pack = self.storage.get(&file, &stamp, 0..stamp.size)?;
                    index = pack.map(|pack| Index::scan(&pack, blocks));
                }
                valid.extend(
                    index
                        .filter(|index| index.count() > 0)
                        .map(|index| (stamp, index)),
                );
            }
            Ok((file, valid))
        })?;
        for (file, valid) in read {
            for (stamp, index) in &valid {
                self.locations.add(file.clone(), stamp.clone(), index);
            }
            self.packs.entry(file).or_default().extend(valid);
        }
        Ok(())
    }
}
