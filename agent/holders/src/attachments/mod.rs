//! Named files that a home keeps beside its copies: in a folder of a directory or bucket, or in a pinned directory of Kubo.
//!
//! The home asks the holder for their names, so it replaces lost files, also after a restore.

mod directory;

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use protocol::{
    block::{BLOCK_SIZE_MAX, Block, raw_cid, sha256},
    unixfs::{self, BuildError, Entry},
};

pub use self::directory::Directory;
use crate::{
    copies::{Address, Caller, CopyError, Folder, Options, Settings, ipfs::failed},
    holder::error::storage::check_leases,
    in_place::{NamedSource, Reader, Source},
    kubo::{Kubo, KuboError},
};

/// Changes the files of a home at one holder.
pub struct Writer(Target);

enum Target {
    /// The names are unknown without the permission to list.
    Folder(Folder, Option<BTreeSet<String>>),
    Kubo(NextDirectory),
}

/// Directory that replaces the pinned one.
struct NextDirectory {
    reader: Reader,
    home: String,
    old: Option<Directory>,
    entries: BTreeMap<String, Entry>,
    new_blocks: Vec<Block>,
}

/// Returns the directories that all homes, or one, have at a Kubo node, each with the peer id of its home.
pub fn pinned(reader: &Reader, home: Option<&str>) -> Result<Vec<(Cid, String)>, CopyError> {
    kubo(reader).map_or(Ok(Vec::new()), |kubo| kubo.attached(home).map_err(failed))
}

impl Writer {
    /// Returns `None` for a kind of holder that takes no files. `subfolder` can be empty, and Kubo ignores it.
    pub fn open(
        caller: Caller<'_>,
        settings: &Settings,
        subfolder: &str,
    ) -> Result<Option<Self>, CopyError> {
        let environment = settings.environment(caller.home, caller.environment);
        // The files are small, and must not wait for the time of day.
        let options = Options {
            limit: None,
            ..settings.options.clone()
        };
        Ok(Some(Self(match &settings.address {
            address @ (Address::Directory(_) | Address::Bucket(_)) => {
                let folder = Folder::open(address, &options, environment, caller.progress)?
                    .join(&settings.folder(caller.home))
                    .join(subfolder);
                let names = folder.list()?;
                Target::Folder(folder, names)
            }
            Address::Kubo(endpoint) => {
                let (source, _) = Source::kubo(endpoint, &options, environment, caller.progress)?;
                let reader = Reader::new(
                    vec![NamedSource::new(settings.name.to_string(), source)],
                    caller.progress,
                );
                let home = caller.home.peer_id().to_string();
                let old = pinned(&reader, Some(&home))?
                    .pop()
                    .and_then(|(root, _)| Directory::open(reader.blocks(&[]), root).ok()?);
                let entries = old
                    .as_ref()
                    .map(|old| old.entries.clone())
                    .unwrap_or_default();
                Target::Kubo(NextDirectory {
                    reader,
                    home,
                    old,
                    entries,
                    new_blocks: Vec::new(),
                })
            }
            _ => return Ok(None),
        })))
    }

    /// Returns true if the holder certainly has a file from an earlier time.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        match &self.0 {
            Target::Folder(_, Some(names)) => names.contains(name),
            Target::Folder(folder, None) => matches!(folder.read(name, 0), Ok(Some(_))),
            // Kubo keeps a pin whose blocks are lost.
            Target::Kubo(next) => next
                .old
                .as_ref()
                .is_some_and(|old| matches!(old.read(name, u64::MAX), Ok(Some(_)))),
        }
    }

    /// Returns true if the holder has listed its files, and this one was not among them. Sends no request.
    #[must_use]
    pub fn is_unlisted(&self, name: &str) -> bool {
        match &self.0 {
            Target::Folder(_, names) => names.as_ref().is_some_and(|names| !names.contains(name)),
            Target::Kubo(next) => !next.entries.contains_key(name),
        }
    }

    /// Reads back a file of at most `size_max` bytes from an earlier time. Returns `None` if that fails.
    #[must_use]
    pub fn read(&self, name: &str, size_max: u64) -> Option<Vec<u8>> {
        match &self.0 {
            Target::Folder(_, Some(names)) if !names.contains(name) => None,
            Target::Folder(folder, _) => folder.read(name, size_max).ok()?,
            Target::Kubo(next) => next.old.as_ref()?.read(name, size_max).ok()?,
        }
    }

    /// Writes a file, which must not be empty. A folder shows it at once, and Kubo after [`Self::finish`].
    pub fn put(&mut self, name: &str, bytes: Vec<u8>) -> Result<(), CopyError> {
        match &mut self.0 {
            Target::Folder(folder, _) => folder.put(name, bytes),
            Target::Kubo(next) => next.add(name, &bytes).map_err(unbuildable),
        }
    }

    /// Completes the change, and deletes obsolete files where the holder allows it.
    pub fn finish(self, is_obsolete: impl Fn(&str) -> bool) -> Result<(), CopyError> {
        match self.0 {
            Target::Folder(folder, names) => {
                let mut obsolete = names.iter().flatten().filter(|name| is_obsolete(name));
                if let Err(error) = obsolete.try_for_each(|name| folder.delete(name)) {
                    tracing::debug!(%error, "cannot delete an obsolete file");
                }
                Ok(())
            }
            Target::Kubo(mut next) => {
                let entries = next
                    .entries
                    .into_values()
                    .filter(|entry| !is_obsolete(&entry.name));
                let root = unixfs::directory(entries.collect(), &mut collect(&mut next.new_blocks))
                    .map_err(unbuildable)?;
                let kubo = kubo(&next.reader).expect("the reader was made for Kubo");
                check_leases(&next.home)?;
                kubo.attach(&next.home, &root.cid, &next.new_blocks)
                    .map_err(failed)
            }
        }
    }
}

impl NextDirectory {
    fn add(&mut self, name: &str, bytes: &[u8]) -> Result<(), BuildError> {
        let mut leaves = Vec::new();
        for part in bytes.chunks(BLOCK_SIZE_MAX) {
            let cid = raw_cid(&sha256(part));
            self.new_blocks
                .push(Block::verify(cid, part.to_vec()).expect("the CID is that of the bytes"));
            leaves.push((cid, part.len() as u64));
        }
        let link = unixfs::file(&leaves, &mut collect(&mut self.new_blocks))?;
        self.entries.insert(
            name.to_owned(),
            Entry {
                name: name.to_owned(),
                cid: link.cid,
                tsize: link.tsize,
            },
        );
        Ok(())
    }
}

fn collect(blocks: &mut Vec<Block>) -> impl FnMut(Block) -> Result<(), BuildError> {
    |block| {
        blocks.push(block);
        Ok(())
    }
}

fn kubo(reader: &Reader) -> Option<&Kubo> {
    match &reader.holders().first()?.source {
        Source::Kubo(kubo) => Some(kubo),
        _ => None,
    }
}

fn unbuildable(error: BuildError) -> CopyError {
    failed(KuboError::Client(Box::new(error)))
}
