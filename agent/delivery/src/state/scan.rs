//! Compares one home with what a holder has of it, and writes the difference. Of a file that has grown, that is only its end.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, Cursor, ErrorKind, Read, Seek, SeekFrom},
    path::Path,
};

use serde::{Deserialize, Serialize};

use super::{
    contents,
    format::{CATALOG, Digest, OUTSIDE, ROSTER, Record, SERVICE, encode},
    refill,
    survey::file_stamp,
    writer::{CHUNK_SIZE, RECORD_OVERHEAD, Writer},
};
use crate::{DeliveryError, roster::Roster, rounds::change_files::SLOTS_LEN};

/// Files that are read first, in this order. Each is written after the files that it relies on, so a scan needs no lock.
const FIRST: [&str; 3] = [
    tlog::hosted::ACCOUNT_FILE,
    "log/own/checkpoint",
    "delivery/rounds/log/own/checkpoint",
];

/// Ends of the names of files that only grow, or change at their end after a crash. A year of minutes gives them up to a gigabyte.
const APPENDED: [&str; 4] = [
    "log/own/entries",
    "log/own/tree0",
    "log/own/witnessed",
    tlog::clear_details::FILE,
];
/// Number of bytes at the former end of such a file that show that it has only grown.
const COMPARED_LEN: u64 = 256 << 10;

/// Items that a holder has of one home.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Items {
    by_name: BTreeMap<String, Item>,
    /// See [`refill::stamp`].
    catalog: Option<Digest>,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Item {
    stamp: u64,
    len: u64,
    /// Hash from [`compared_start`] on, or `None` if the item was not read to its end.
    hash: Option<Digest>,
}

pub(super) struct Scan<'a, 'b> {
    writer: &'a mut Writer<'b>,
    home: &'a Path,
    items: &'a mut Items,
    seen: BTreeSet<String>,
}

impl Items {
    pub(super) fn size(&self) -> u64 {
        self.by_name
            .iter()
            .map(|(name, item)| item.len + (name.len() + RECORD_OVERHEAD) as u64)
            .sum()
    }
}

impl<'a, 'b> Scan<'a, 'b> {
    pub(super) fn new(writer: &'a mut Writer<'b>, home: &'a Path, items: &'a mut Items) -> Self {
        Self {
            writer,
            home,
            items,
            seen: BTreeSet::new(),
        }
    }

    /// After an error, the holder keeps the items that were not reached.
    pub(super) fn run(mut self, roster: &Roster) -> Result<(), DeliveryError> {
        // The roster must not be ahead of the home.
        let rows = if self.is_hosted() {
            roster.rows_of(self.home)?
        } else {
            roster.common_rows()?
        };
        self.rows(ROSTER, &rows)?;
        for name in FIRST {
            self.file(name, &self.home.join(name))?;
        }
        self.directory("")?;
        for path in contents::named_files(self.home) {
            let name = format!("{OUTSIDE}{}", contents::outside_name(&path));
            self.file(&name, &path)?;
            // The holder may have the last copy of a deleted map.
            self.seen.insert(name);
        }
        self.remove_unseen(|name| !name.starts_with('@') || name.starts_with(OUTSIDE))?;
        if !self.is_hosted() {
            self.rows(SERVICE, &contents::service_rows(self.home)?)?;
        }
        let stamp = Some(refill::stamp(self.home));
        if self.items.catalog != stamp {
            self.rows(CATALOG, &refill::rows(self.home)?)?;
            self.items.catalog = stamp;
        }
        Ok(())
    }

    fn is_hosted(&self) -> bool {
        self.home != self.writer.layout.home
    }

    fn directory(&mut self, prefix: &str) -> Result<(), DeliveryError> {
        let path = self.home.join(prefix);
        let mut entries = fs::read_dir(&path)
            .and_then(Iterator::collect::<io::Result<Vec<_>>>)
            .map_err(DeliveryError::io("read", &path))?;
        entries.sort_by_key(|entry| entry.file_name() != "checkpoint");
        for entry in entries {
            let name = format!("{prefix}{}", entry.file_name().display());
            if !contents::includes(&name, self.is_hosted()) {
                continue;
            }
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => self.directory(&format!("{name}/"))?,
                // Only the operator's links are followed.
                Ok(kind) if kind.is_symlink() && self.is_hosted() => {}
                _ => self.file(&name, &entry.path())?,
            }
        }
        Ok(())
    }

    fn file(&mut self, name: &str, path: &Path) -> Result<(), DeliveryError> {
        let Some(found) = unless_gone(path, path.metadata())?.filter(fs::Metadata::is_file) else {
            return Ok(());
        };
        let stamp = file_stamp(&found);
        let is_known = self
            .items
            .by_name
            .get(name)
            .is_some_and(|item| (item.stamp, item.len) == (stamp, found.len()));
        if self.seen.insert(name.to_owned())
            && !is_known
            && let Some(file) = unless_gone(path, File::open(path))?
        {
            self.write(name, stamp, file)?;
        }
        Ok(())
    }

    /// Makes these rows the items with a prefix. Each is named by its hash.
    fn rows(&mut self, prefix: &str, rows: &[impl Serialize]) -> Result<(), DeliveryError> {
        for bytes in rows.iter().map(encode) {
            let name = format!("{prefix}{}", &blake3::hash(&bytes).to_hex()[..32]);
            if !self.items.by_name.contains_key(&name) {
                self.write(&name, 0, Cursor::new(bytes))?;
            }
            self.seen.insert(name);
        }
        self.remove_unseen(|name| name.starts_with(prefix))
    }

    fn write(
        &mut self,
        name: &str,
        stamp: u64,
        mut content: impl Read + Seek,
    ) -> Result<(), DeliveryError> {
        let path = self.home.join(name);
        let failed = DeliveryError::io("read", &path);
        let old = self
            .items
            .by_name
            .insert(name.to_owned(), Item::default())
            .unwrap_or_default();
        let digest = |hasher: &blake3::Hasher| Some(Digest::new(hasher.finalize().into()));
        // The slots of a pack are read first, because they are written after the changes that they name.
        let mut slots = Vec::new();
        if is_pack(name) {
            content
                .by_ref()
                .take(SLOTS_LEN)
                .read_to_end(&mut slots)
                .map_err(&failed)?;
        }
        let end = content.seek(SeekFrom::End(0)).map_err(&failed)?;
        let start = compared_start(name, end);
        let mut hash_old = |from: u64| -> io::Result<_> {
            let mut hasher = blake3::Hasher::new();
            content.seek(SeekFrom::Start(from))?;
            io::copy(
                &mut content.by_ref().take(old.len.saturating_sub(from)),
                &mut hasher,
            )?;
            Ok(hasher)
        };
        let mut hasher = hash_old(start).map_err(&failed)?;
        let old_start = compared_start(name, old.len);
        let found = if old_start == start {
            digest(&hasher)
        } else {
            digest(&hash_old(old_start).map_err(&failed)?)
        };
        let is_new = end < old.len || found != old.hash;
        let mut offset = old.len;
        if is_new {
            offset = 0;
            hasher.reset();
        }
        content.seek(SeekFrom::Start(offset)).map_err(&failed)?;
        let mut rest = content.take(end - offset);
        loop {
            let mut chunk = Vec::new();
            let len = rest
                .by_ref()
                .take(CHUNK_SIZE as u64)
                .read_to_end(&mut chunk)
                .map_err(&failed)?;
            hasher.update(&chunk[start.saturating_sub(offset).min(len as u64) as usize..]);
            if len > 0 || (is_new && offset == 0) {
                self.writer.push(
                    self.home,
                    Record::Write(name.to_owned(), offset, chunk.into()),
                )?;
            }
            offset += len as u64;
            if len < CHUNK_SIZE {
                break;
            }
        }
        if !slots.is_empty() {
            self.writer
                .push(self.home, Record::Start(name.to_owned(), slots.into()))?;
        }
        self.items.by_name.insert(
            name.to_owned(),
            Item {
                stamp,
                len: offset,
                hash: digest(&hasher),
            },
        );
        Ok(())
    }

    fn remove_unseen(&mut self, is_meant: impl Fn(&str) -> bool) -> Result<(), DeliveryError> {
        let names = self.items.by_name.keys();
        let gone: Vec<_> = names
            .filter(|name| is_meant(name) && !self.seen.contains(*name))
            .cloned()
            .collect();
        for name in gone {
            self.items.by_name.remove(&name);
            self.writer.push(self.home, Record::Remove(name))?;
        }
        Ok(())
    }
}

/// Returns the offset from which on an item of this length must stay the same, for an update to send only its new end.
fn compared_start(name: &str, len: u64) -> u64 {
    if is_pack(name) {
        SLOTS_LEN
    } else if APPENDED.iter().any(|end| name.ends_with(end)) && !name.starts_with(OUTSIDE) {
        len.saturating_sub(COMPARED_LEN)
    } else {
        0
    }
}

fn is_pack(name: &str) -> bool {
    name.starts_with("delivery/rounds/changes/")
        && Path::new(name).extension().is_some_and(|one| one == "pack")
}

fn unless_gone<T>(path: &Path, result: io::Result<T>) -> Result<Option<T>, DeliveryError> {
    match result {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some).map_err(DeliveryError::io("read", path)),
    }
}
