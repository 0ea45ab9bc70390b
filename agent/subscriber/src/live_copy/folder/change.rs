//! Replaces the files of a folder: writes all new ones aside, lists them as unsure, moves them, and lists them as ours.
//!
//! After a kill at any point, the inventory covers each file that was made, and none that somebody else has made since.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{BufWriter, Write},
    mem,
};

use common::{Error, ErrorCode, Session};
use connectors::live::Stamp;
use delivery::live_copy::inventory::{Entry, FILES_MAX, Files, Inventory, InventoryKey};
use snapshot::disk::{dirs::join, substitutes::folded};

use super::{
    INVENTORY, OWN, STAMP,
    directory::{Directory, Found, parents},
};
use crate::live_copy::Report;

/// Number of files or directories above which one sync of the file system replaces a sync of each.
const SINGLE_SYNCS_MAX: usize = 64;

/// Dropping it deletes the files that are still aside.
pub(super) struct Change<'a> {
    session: &'a Session,
    pub(super) directory: &'a Directory,
    /// Our files that the delivery has too. Its unsure files are those that are aside.
    inventory: Inventory,
    key: InventoryKey,
    /// Our files that the delivery has not named so far.
    unwanted: Files,
    /// Numbers of the files that are aside.
    numbers: BTreeMap<Box<[u8]>, usize>,
    /// True if a file with the right size must also have the right content.
    reads_all: bool,
}

impl<'a> Change<'a> {
    /// Cleans up after an unfinished update. The caller holds the lock of the folder.
    pub(super) fn begin(
        session: &'a Session,
        directory: &'a Directory,
        mut inventory: Inventory,
        key: InventoryKey,
        reads_all: bool,
    ) -> Result<Self, Error> {
        let mut unwanted = mem::take(&mut inventory.files);
        for (path, entry) in mem::take(&mut inventory.unsure) {
            if directory.hash(&path)? == Some(entry.hash) {
                unwanted.insert(path, entry);
            } else {
                directory.delete_empty_parents(&path);
            }
        }
        let change = Self {
            session,
            directory,
            inventory,
            key,
            unwanted,
            numbers: BTreeMap::new(),
            reads_all,
        };
        change.delete_aside()?;
        Ok(change)
    }

    /// Keeps a file if it was made from the same `input`. Otherwise lets `write` make it.
    pub(super) fn add(
        &mut self,
        path: &[u8],
        input: u128,
        write: impl FnOnce(File) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.session.stop_if_interrupted()?;
        let directory = self.directory;
        if self.is_wanted(path) {
            return Err(Error::failed(format!(
                "the delivery has {} twice",
                directory.show(path)
            )));
        }
        if self.inventory.files.len() + self.numbers.len() >= FILES_MAX {
            return Err(Error::failed(format!(
                "a folder takes at most {FILES_MAX} files"
            )));
        }
        let size = directory.size(path)?;
        // If our file is gone, the next one in its place can be of somebody else.
        let old = self.unwanted.remove(path).filter(|_| size.is_some());
        // The stamp always moves, because it is away during the commit.
        let reusable = old.filter(|old| size == Some(old.size) && path != STAMP.as_bytes());
        self.inventory
            .files
            .extend(old.map(|old| (path.into(), old)));
        if let Some(old) = reusable
            && old.input == input
            && (!self.reads_all || directory.hash(path)? == Some(old.hash))
        {
            return Ok(());
        }
        let number = self.numbers.len();
        let aside = &aside(number);
        let file = directory.create(aside)?;
        write(file.try_clone()?)?;
        let hash = directory
            .hash(aside)?
            .ok_or_else(|| self.in_the_way(aside))?;
        let new = Entry {
            input,
            hash,
            size: file.metadata()?.len(),
        };
        if reusable.is_some_and(|old| old.hash == hash) && directory.hash(path)? == Some(hash) {
            self.inventory.files.insert(path.into(), new);
            return directory.delete(aside);
        }
        if number < SINGLE_SYNCS_MAX {
            file.sync_all().map_err(directory.failure("write", path))?;
        }
        self.inventory.unsure.insert(path.into(), new);
        self.numbers.insert(path.into(), number);
        Ok(())
    }

    /// Deletes our files that were not added, and moves the new ones into place. Durable on return.
    pub(super) fn commit(mut self, stamp: &Stamp, report: &mut Report) -> Result<(), Error> {
        let directory = self.directory;
        let stamp_path = STAMP.as_bytes();
        self.spare_edited()?;
        self.numbers
            .keys()
            .try_for_each(|path| self.check_place(path))?;
        // Before any change, so that the folder keeps a whole delivery while a file of it is open.
        (self.numbers.keys().chain(self.unwanted.keys()))
            .try_for_each(|path| directory.wait_until_replaceable(path))?;
        if self.numbers.len() > SINGLE_SYNCS_MAX {
            directory.sync_all_files(OWN.as_bytes())?;
        }
        self.inventory.header.as_of = None;
        self.inventory.unsure.extend(self.unwanted.clone());
        self.save_inventory()?;

        if directory.hash(stamp_path)? != self.inventory.unsure.get(stamp_path).map(|new| new.hash)
        {
            report.add_file(stamp_path, false);
        }
        directory.delete(stamp_path)?;
        for path in self.unwanted.keys() {
            directory.delete(path)?;
            directory.delete_empty_parents(path);
            self.inventory.unsure.remove(path);
            report.add_file(path, true);
        }
        for (path, number) in self
            .numbers
            .iter()
            .filter(|(path, _)| ***path != *stamp_path)
        {
            directory.rename(
                &aside(*number),
                path,
                self.inventory.files.contains_key(path),
            )?;
            report.add_file(path, false);
        }
        self.sync_directories()?;
        if let Some(number) = self.numbers.get(stamp_path) {
            directory.rename(&aside(*number), stamp_path, false)?;
        }
        directory.sync(b"")?;

        let Inventory {
            header,
            files,
            unsure,
        } = &mut self.inventory;
        files.append(unsure);
        header.delivery.clone_from(&stamp.delivery);
        header.erasures.clone_from(&stamp.erasures);
        header.as_of = Some(stamp.as_of);
        self.save_inventory()
    }

    /// Gives up the unwanted files that are not as they were written. An inventory from a backup can name a newer file of the tenant.
    fn spare_edited(&mut self) -> Result<(), Error> {
        for (path, entry) in mem::take(&mut self.unwanted) {
            self.session.stop_if_interrupted()?;
            if self
                .directory
                .hash(&path)?
                .is_none_or(|hash| hash == entry.hash)
            {
                self.unwanted.insert(path, entry);
            } else {
                let text = format!(
                    "the delivery no longer has {}, which stays because it was edited; it gets no more erasures",
                    self.directory.show(&path)
                );
                self.session.warn("live-copy-file-kept", text)?;
            }
        }
        Ok(())
    }

    fn is_wanted(&self, path: &[u8]) -> bool {
        self.inventory.files.contains_key(path) || self.numbers.contains_key(path)
    }

    /// Fails unless a path is free, is ours, or becomes free when the unwanted files go.
    fn check_place(&self, path: &[u8]) -> Result<(), Error> {
        if let Some(parent) = parents(path).find(|parent| self.is_wanted(parent)) {
            return Err(Error::failed(format!(
                "the delivery has {} as a file and as a directory",
                self.directory.show(parent)
            )));
        }
        let is_free = match self.directory.find(path)? {
            Found::Nothing => true,
            Found::File { .. } => {
                self.inventory.files.contains_key(path) || self.is_renamed(path)?
            }
            Found::Directory => {
                let below: Box<[u8]> = [path, b"/"].concat().into();
                self.unwanted
                    .range(below.clone()..)
                    .next()
                    .is_some_and(|(next, _)| next.starts_with(&below))
            }
            Found::Other => parents(path).any(|parent| self.unwanted.contains_key(parent)),
        };
        if is_free {
            Ok(())
        } else {
            Err(self.in_the_way(path))
        }
    }

    /// Returns true if a path is another spelling of an unwanted file, on a file system that ignores case.
    fn is_renamed(&self, path: &[u8]) -> Result<bool, Error> {
        let hash = self.directory.hash(path)?;
        Ok(self
            .unwanted
            .iter()
            .any(|(old, entry)| hash == Some(entry.hash) && folded(old) == folded(path)))
    }

    fn in_the_way(&self, path: &[u8]) -> Error {
        Error::failed(format!(
            "a file or link that the live copy has not made is in the way of {}",
            self.directory.show(path)
        ))
        .with_code(ErrorCode::TargetExists)
        .with_hint("move it away, and run `souverain sync`")
    }

    fn sync_directories(&self) -> Result<(), Error> {
        let changed = self.numbers.keys().chain(self.unwanted.keys());
        let directories = BTreeSet::from_iter(changed.flat_map(|path| parents(path)));
        if directories.len() > SINGLE_SYNCS_MAX {
            return self.directory.sync_all_names();
        }
        directories
            .into_iter()
            .try_for_each(|path| self.directory.sync(path))
    }

    fn save_inventory(&mut self) -> Result<(), Error> {
        self.key.authenticate(&mut self.inventory);
        let aside = &aside(self.numbers.len());
        let mut out = BufWriter::new(self.directory.create(aside)?);
        let written = self.inventory.write(&mut out).and_then(|()| out.flush());
        written
            .and_then(|()| out.get_ref().sync_all())
            .map_err(self.directory.failure("write", INVENTORY.as_bytes()))?;
        self.directory.rename(aside, INVENTORY.as_bytes(), true)?;
        self.directory.sync(OWN.as_bytes())
    }

    fn delete_aside(&self) -> Result<(), Error> {
        let names = self.directory.names(OWN.as_bytes())?;
        let mut numbers = names
            .iter()
            .filter(|name| name.iter().all(u8::is_ascii_digit));
        numbers.try_for_each(|name| self.directory.delete(&join(OWN.as_bytes(), name)))
    }
}

impl Drop for Change<'_> {
    fn drop(&mut self) {
        // The next update tries again, and reports the error.
        let _ = self.delete_aside();
    }
}

fn aside(number: usize) -> Vec<u8> {
    format!("{OWN}/{number}").into_bytes()
}
