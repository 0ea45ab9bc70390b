//! Finds the local changes of a home.

use std::{
    fs,
    io::{self, Cursor, ErrorKind, Read, Seek, SeekFrom},
    path::Path,
    time::SystemTime,
};

use system::{Status, files};

use super::{
    content::{CHUNK_SIZE, Content, Header, Spool, Stamp, Update, read_at},
    home::{CachedHome, Changes},
    inventory::Stamps,
    names,
};

/// Writers stop at their next sync, which waits for this scan. Only a file that nobody has synced can keep changing, and a crash
/// could leave any part of that.
const ATTEMPTS_MAX: usize = 8;

/// Returns the changes as of one moment.
pub(super) fn changes(home: &mut CachedHome) -> io::Result<Changes> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        let is_last = attempts == ATTEMPTS_MAX;
        let now = SystemTime::now();
        let listing = home.inventory.list(&home.directory)?;
        match compare(home, &listing, now) {
            Ok(changes)
                if changes.files.is_empty()
                    || is_last
                    || listing == home.inventory.list(&home.directory)? =>
            {
                return Ok(changes);
            }
            Err(error) if is_last || !has_raced(&error) => return Err(error),
            _ => {}
        }
    }
}

/// Returns true if a local file differs from the committed one.
pub(super) fn is_changed(home: &CachedHome, name: &str) -> io::Result<bool> {
    let stamp =
        present(home.directory.join(name).symlink_metadata())?.map(|metadata| Stamp::of(&metadata));
    match (home.files.get(name), stamp) {
        (None, None) => Ok(false),
        (Some(known), Some(_)) if known.stamp == stamp => Ok(false),
        (Some(known), Some(stamp)) => {
            match read(home, name, stamp, &mut Spool::new(&home.directory)) {
                Err(error) if has_raced(&error) => Ok(true),
                update => Ok(update?.content.digest != known.content.digest),
            }
        }
        _ => Ok(true),
    }
}

/// Adds a content that the local file does not have yet.
pub(super) fn add(
    home: &CachedHome,
    name: &str,
    content: &[u8],
    changes: &mut Changes,
) -> io::Result<()> {
    let update = read_file(
        home,
        name,
        &mut Cursor::new(content),
        SystemTime::now(),
        &mut changes.spool,
    )?;
    changes.files.insert(name.to_owned(), Some(update));
    Ok(())
}

/// Returns the bytes that a directory takes on the disk.
pub(super) fn disk_usage(directory: &Path) -> u64 {
    let size = |entry: fs::DirEntry| {
        let metadata = entry.metadata().ok()?;
        let below = if metadata.is_dir() {
            disk_usage(&entry.path())
        } else {
            0
        };
        Some(Status::from(&metadata).allocated + below)
    };
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(size)
        .sum()
}

pub(super) fn present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(None)
        }
        result => result.map(Some),
    }
}

fn has_raced(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof)
}

fn compare(home: &mut CachedHome, listing: &Stamps, now: SystemTime) -> io::Result<Changes> {
    let mut changes = home.no_changes();
    for (name, &stamp) in listing {
        if home
            .files
            .get(name)
            .is_some_and(|known| known.stamp == Some(stamp))
        {
            continue;
        }
        let update = read(home, name, stamp, &mut changes.spool)?;
        match home.files.get_mut(name) {
            Some(known) if known.content.digest == update.content.digest => {
                known.stamp = stamp.settled(now)
            }
            _ => drop(changes.files.insert(name.clone(), Some(update))),
        }
    }
    // A listing can miss a file that is replaced meanwhile.
    for name in home
        .files
        .keys()
        .filter(|name| !listing.contains_key(*name))
    {
        if present(home.directory.join(name).symlink_metadata())?.is_some() {
            return Err(io::Error::new(
                ErrorKind::NotFound,
                format!("{name} is no plain file"),
            ));
        }
        changes.files.insert(name.clone(), None);
    }
    Ok(changes)
}

fn read(home: &CachedHome, name: &str, stamp: Stamp, spool: &mut Spool) -> io::Result<Update> {
    if stamp.is_file {
        let mut file = files::careful_reading().open(home.directory.join(name))?;
        let modified = file.metadata()?.modified()?;
        return read_file(home, name, &mut file, modified, spool);
    }
    let header = Header {
        is_directory: true,
        modified_ns: 0,
        chunks: 0,
        tail: Vec::new(),
    };
    Ok(Update {
        content: Content::new(&header, Vec::new()),
        header,
        new_chunks: Vec::new(),
        stamp: None,
    })
}

/// Reads from the end, so that an append to a log costs only its own size.
fn read_file(
    home: &CachedHome,
    name: &str,
    file: &mut (impl Read + Seek),
    modified: SystemTime,
    spool: &mut Spool,
) -> io::Result<Update> {
    let size = file.seek(SeekFrom::End(0))?;
    let count = size / CHUNK_SIZE;
    let modified = modified
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    let header = Header {
        is_directory: false,
        modified_ns: modified.as_nanos().try_into().unwrap_or(u64::MAX),
        chunks: count.try_into().map_err(io::Error::other)?,
        tail: read_at(file, count * CHUNK_SIZE, size % CHUNK_SIZE)?,
    };
    let mut chunks = home.chunks(name).to_vec();
    chunks.resize(count as usize, [0; 32].into());
    let mut new_chunks = Vec::new();
    for number in (0..count).rev() {
        let chunk = read_at(file, number * CHUNK_SIZE, CHUNK_SIZE)?;
        let hash = blake3::hash(&chunk);
        if std::mem::replace(&mut chunks[number as usize], hash) != hash {
            new_chunks.push((number, spool.push(&chunk)?));
        } else if names::is_appended(name) {
            break;
        }
    }
    new_chunks.reverse();
    Ok(Update {
        content: Content::new(&header, chunks),
        header,
        new_chunks,
        stamp: None,
    })
}
