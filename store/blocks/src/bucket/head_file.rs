//! The shared file with the head of the index. It begins with a checksum, by which readers also notice a commit.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

use xxhash_rust::xxh3::xxh3_128;

use super::{
    head::Head,
    objects::{Objects, write_whole},
    part,
};
use crate::backing::ObjectId;

pub(crate) const HEAD: &str = "catalog";

#[derive(Debug)]
pub(super) struct HeadFile {
    pub(super) path: PathBuf,
    objects: Objects,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    /// `None` for a store without a file, which is empty.
    checksum: Option<u128>,
    head: Arc<Head>,
    /// True while nobody else can write.
    is_pinned: bool,
}

impl HeadFile {
    pub(super) fn new(objects: Objects) -> Self {
        Self {
            path: objects.home.join(HEAD),
            objects,
            known: Mutex::default(),
        }
    }

    /// Returns the newest head that this server has seen.
    pub(super) fn read(&self) -> io::Result<Arc<Head>> {
        let mut known = self.known();
        if !known.is_pinned {
            self.catch_up(&mut known)?;
        }
        Ok(known.head.clone())
    }

    /// Reads the head at the start of a turn, and no more until its end.
    pub(super) fn pin(&self) -> io::Result<Arc<Head>> {
        let mut known = self.known();
        self.catch_up(&mut known)?;
        if known.checksum.is_none() {
            // A new index would let a prune give up all objects.
            if !self.objects.others(&BTreeSet::new())?.is_empty() {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    "it is missing, but the store has objects",
                ));
            }
            write_whole(&self.path, &encode(&known.head).1)?;
            self.catch_up(&mut known)?;
        }
        known.is_pinned = true;
        Ok(known.head.clone())
    }

    pub(super) fn unpin(&self) {
        self.known().is_pinned = false;
    }

    /// Commits a head together with the markers of its new objects, and then gives up the parts that it replaces.
    pub(super) fn publish(&self, head: Head) -> io::Result<()> {
        let old_parts = self.pinned_parts()?;
        let (checksum, content) = encode(&head);
        self.objects.backing.publish(&self.path, &content)?;
        let parts = head.parts();
        self.replace(&mut self.known(), checksum, head);
        for id in old_parts.difference(&parts) {
            self.objects.release(*id);
        }
        Ok(())
    }

    /// Leaves a head to the next commit of the home, unless it has other parts.
    pub(super) fn stage(&self, head: Head) -> io::Result<()> {
        if self.pinned_parts()? != head.parts() {
            return self.publish(head);
        }
        let (checksum, content) = encode(&head);
        write_whole(&self.path, &content)?;
        self.replace(&mut self.known(), checksum, head);
        Ok(())
    }

    /// Returns the parts of the head that a writer is about to replace.
    fn pinned_parts(&self) -> io::Result<BTreeSet<ObjectId>> {
        let known = self.known();
        if !known.is_pinned || known.checksum != checksum(&self.path)? {
            return Err(io::Error::other(
                "another process has changed the store meanwhile",
            ));
        }
        Ok(known.head.parts())
    }

    fn catch_up(&self, known: &mut Known) -> io::Result<()> {
        match open(&self.path)? {
            None if known.checksum.is_some() => {
                Err(io::Error::other("the home was moved or deleted"))
            }
            Some((checksum, mut file)) if known.checksum != Some(checksum) => {
                let mut bytes = Vec::new();
                file.read_to_end(&mut bytes)?;
                if xxh3_128(&bytes) != checksum {
                    return Err(io::Error::new(
                        io::ErrorKind::InvalidData,
                        "it does not match its checksum",
                    ));
                }
                self.replace(known, checksum, Head::decode(&bytes)?);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn replace(&self, known: &mut Known, checksum: u128, head: Head) {
        let parts = head.parts();
        if parts != known.head.parts() {
            part::retain_copies(&self.objects.home, &parts);
        }
        known.checksum = Some(checksum);
        known.head = Arc::new(head);
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("no panic while it is held")
    }
}

/// Returns the checksum that a file states, or `None` if the file is missing.
pub(crate) fn checksum(path: &Path) -> io::Result<Option<u128>> {
    Ok(open(path)?.map(|(checksum, _)| checksum))
}

fn open(path: &Path) -> io::Result<Option<(u128, File)>> {
    let mut file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let mut checksum = [0; 16];
    file.read_exact(&mut checksum)?;
    Ok(Some((u128::from_be_bytes(checksum), file)))
}

fn encode(head: &Head) -> (u128, Vec<u8>) {
    let bytes = head.encode();
    let checksum = xxh3_128(&bytes);
    (checksum, [&checksum.to_be_bytes()[..], &bytes].concat())
}
