//! Lets a home take over the folder that a [`Finder`] has read.

use std::{
    collections::{BTreeMap, HashSet},
    path::Path,
};

use cid::Cid;
use jiff::Timestamp;
use protocol::block::digest_of;
use snapshot::{catalog, clock};
use store::Store;

use super::{
    Finder,
    format::{Record, pack_file, parse_pack_file},
    upload::{blocks_of, covers},
    written::{Pack, Snapshot, Written},
};
use crate::copies::{
    Address, AddressError, CopyError, Records, Settings,
    storage::{Stamp, StorageError},
};

impl Finder {
    /// Returns the address and the folder of the holder in a home that takes over a folder, which is empty if the address
    /// names it.
    pub fn holder_of(address: &Address, folder: &str) -> Result<(Address, String), CopyError> {
        let mut parent = address.clone();
        let folder = match folder {
            "" => parent
                .pop()
                .ok_or_else(|| AddressError::Malformed(address.to_string()))?,
            folder => folder.to_owned(),
        };
        Ok((parent, folder))
    }

    /// Adds the holder to a home, which takes over a folder with its copies. Those of listed snapshots count as complete if
    /// their records are readable, and the packs name all their blocks. Without the permission to list, it finds only the
    /// records that were read before.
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
        let (address, own_folder) = Self::holder_of(&settings.address, folder)?;
        (settings.address, settings.options.folder) = (address, Some(own_folder));
        self.records.retain(|(other, _), _| other == folder);
        self.read_indexes(|_| true)?;
        settings.save(home)?;
        let written = Written::new(settings.directory(home));
        let mut packs = written.packs()?;
        let store = Store::open_read(home, "copy")?;
        for ((_, root), versions) in self.records.clone() {
            let is_listed = catalog::snapshot(&store, &root)?.is_some();
            let blocks = is_listed.then(|| blocks_of(&store, &root).ok()).flatten();
            let record = match (versions.last(), &blocks) {
                (Some((_, record)), _) => record.clone(),
                (None, Some(blocks)) => self.rebuild_record(&root, folder, blocks)?,
                (None, None) => continue,
            };
            self.adopt_packs(&written, &mut packs, folder, &root, &record)?;
            let is_complete = !versions.is_empty()
                && blocks.is_some_and(|blocks| covers(&record, &packs, &blocks));
            let since = is_complete.then_some(record.since.min(clock::now()));
            let snapshot = Snapshot {
                stamps: versions
                    .iter()
                    .map(|(stamp, _)| locked(stamp, &record))
                    .collect(),
                is_damaged: versions.is_empty(),
                record,
            };
            written.save_snapshot(&root, &snapshot)?;
            if is_listed {
                Records::update(home, &settings.name, |records| {
                    records.want(&root).since = since
                })?;
            }
        }
        Ok(())
    }

    /// Takes over the copy of a snapshot that a restored home has lost, as a forgotten one. Ignores a missing copy.
    pub(crate) fn adopt_forgotten(
        &mut self,
        home: &Path,
        settings: &Settings,
        folder: &str,
        root: &Cid,
    ) -> Result<(), CopyError> {
        let files = self.list(folder)?;
        self.read_records(&files, Some(root))?;
        self.read_indexes(|other| other == root)?;
        let versions = self
            .records
            .remove(&(folder.to_owned(), *root))
            .unwrap_or_default();
        let Some((_, record)) = versions.last() else {
            return Ok(());
        };
        let written = Written::new(settings.directory(home));
        self.adopt_packs(&written, &mut written.packs()?, folder, root, record)?;
        let snapshot = Snapshot {
            stamps: versions
                .iter()
                .map(|(stamp, _)| locked(stamp, record))
                .collect(),
            is_damaged: false,
            record: record.clone(),
        };
        written.save_snapshot(root, &snapshot)?;
        let since = record.since.min(clock::now());
        Records::update(home, &settings.name, |records| {
            let copy = records.want(root);
            copy.kept_until = record.kept_until.max(settings.kept_until(since));
            copy.since = Some(since);
            copy.is_forgotten = true;
        })
    }

    fn adopt_packs(
        &self,
        written: &Written,
        packs: &mut BTreeMap<String, Pack>,
        folder: &str,
        root: &Cid,
        record: &Record,
    ) -> Result<(), CopyError> {
        for (name, _) in &record.packs {
            let versions = self.packs.get(&pack_file(folder, name));
            let first = versions.and_then(|versions| versions.first());
            if let Some((stamp, index)) = first.filter(|_| !packs.contains_key(name)) {
                let pack = Pack {
                    stamp: Some(locked(stamp, record)),
                    written_for: root.to_string(),
                    is_damaged: false,
                    index: index.clone(),
                };
                written.save_pack(name, &pack)?;
                packs.insert(name.clone(), pack);
            }
        }
        Ok(())
    }

    /// Returns a record with the packs that have some of these blocks, so that the next copy only has to write the record.
    fn rebuild_record(
        &mut self,
        root: &Cid,
        folder: &str,
        blocks: &[(Cid, u64)],
    ) -> Result<Record, CopyError> {
        self.read_other_indexes(root)?;
        let wanted: HashSet<_> = blocks.iter().map(|(cid, _)| digest_of(cid)).collect();
        let used = self.packs.iter().filter_map(|(file, versions)| {
            let (_, name) = parse_pack_file(file).filter(|(other, _)| *other == folder)?;
            let (_, index) = versions.first()?;
            let is_used = index
                .blocks()
                .any(|(cid, _)| wanted.contains(&digest_of(&cid)));
            is_used.then(|| (name.to_owned(), index.count()))
        });
        Ok(Record {
            v: 1,
            since: clock::now(),
            kept_until: None,
            packs: used.collect(),
            ..Record::default()
        })
    }
}

/// The dates in a record can be forged. With this one, the next check sets a real lock.
fn locked(stamp: &Stamp, record: &Record) -> Stamp {
    Stamp {
        locked_until: record.kept_until.map(|_| Timestamp::UNIX_EPOCH),
        ..stamp.clone()
    }
}
