//! Keeps the sealed details of a home with deliveries in few files. With a file for each entry, a disk would run out of inodes.
//!
//! `HOME/log/details/N.txt` has those that were stored while the log ended in bundle N: on each line a CID, and the block in Base64.

use std::{
    collections::HashSet,
    fs::{self, File},
    io::{self, Write},
    ops::{Range, RangeInclusive},
    path::{Path, PathBuf},
};

use cid::Cid;
use data_encoding::BASE64;
use memchr::memmem;
use protocol::block::Block;
use snapshot::disk::durable_file;
use store::{
    Disk,
    backing::{self, Lease},
    log::BUNDLE_WIDTH,
};
use system::{
    access,
    locks::{self, Access},
};

use crate::{
    file::remove_if_present,
    paths::{details_dir, make_dir, own_dir},
};

/// Maximum number of bundles by which a log grows between the details of an entry and the entry.
const LAG_MAX: u64 = 32;

/// Stores a block for a later entry of a log that has `size` entries. Durable no later than the entry.
pub(crate) fn append(home: &Path, size: u64, block: &Block) -> io::Result<()> {
    make_dir(&Disk::default(), &details_dir(home))?;
    let _lock = lock(home)?;
    let path = file(home, size / BUNDLE_WIDTH);
    let is_new = !path.exists();
    let mut file = access::file_options(0o600)
        .append(true)
        .create(true)
        .open(&path)?;
    // Begin with the newline: a crash may have left half a line.
    file.write_all(format!("\n{} {}", block.cid(), BASE64.encode(block.bytes())).as_bytes())?;
    Disk::default().sync_data_before(&file, &path)?;
    if is_new {
        backing::sync_directory_before(&details_dir(home))
    } else {
        Ok(())
    }
}

/// Returns the unverified block of the entry with an index. That of a damaged line is empty.
pub(crate) fn find(home: &Path, seq: u64, cid: &Cid) -> io::Result<Option<Vec<u8>>> {
    let name = format!("{cid} ");
    for bundle in bundles(seq..seq).rev() {
        let text = read(&file(home, bundle))?;
        if let Some(start) = memmem::find(&text, name.as_bytes()) {
            let line = lines(&text[start + name.len()..])
                .next()
                .unwrap_or_default();
            return Ok(Some(BASE64.decode(line).unwrap_or_default()));
        }
    }
    Ok(None)
}

/// Removes the blocks of some entries.
pub(crate) fn remove(home: &Path, entries: Range<u64>, cids: &[Cid]) -> io::Result<()> {
    let names: HashSet<Vec<u8>> = cids
        .iter()
        .map(|cid| cid.to_string().into_bytes())
        .collect();
    for path in bundles(entries)
        .map(|bundle| file(home, bundle))
        .filter(|path| path.exists())
    {
        // Other servers append under the lease of the log.
        let _lease = Lease::wait(&own_dir(home).join("lock"))?;
        let _lock = lock(home)?;
        let text = read(&path)?;
        let stays = |line: &&[u8]| {
            !names.contains(line.split(|byte| *byte == b' ').next().unwrap_or_default())
        };
        let rest = Vec::from_iter(lines(&text).filter(stays)).join(&b'\n');
        if rest.is_empty() {
            remove_if_present(&path)?;
        } else if rest != text {
            durable_file::replace(&path, &rest)?;
        }
    }
    Ok(())
}

fn bundles(entries: Range<u64>) -> RangeInclusive<u64> {
    (entries.start / BUNDLE_WIDTH).saturating_sub(LAG_MAX)..=entries.end / BUNDLE_WIDTH
}

fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split(|byte| *byte == b'\n')
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    match fs::read(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read,
    }
}

fn lock(home: &Path) -> io::Result<File> {
    let directory = locks::open_directory(details_dir(home))?;
    locks::lock(&directory, Access::Exclusive)?;
    Ok(directory)
}

fn file(home: &Path, bundle: u64) -> PathBuf {
    details_dir(home).join(format!("{bundle}.txt"))
}
