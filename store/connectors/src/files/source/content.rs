//! Reads file contents: opens files, finds holes, copies data, and detects concurrent changes.

use std::{fs::File, io, ops::Range, sync::Arc};

use protocol::manifest::WarningKind;
use snapshot::{
    disk::dirs::Root,
    writing::{Stopped, StreamWriter},
};
use system::{FileKind, Status, attributes, contents, files::FileExt};

use super::{
    walk::{Entry, Meta},
    warnings::Warnings,
};
use crate::{
    files::{
        SQLITE_MAGIC,
        archive::{EXTENTS_MAX, Extent},
    },
    sqlite::locks::GuardedFile,
};

/// Minimum size in bytes of a large file. Large files are not read into memory, and each is its own unit.
pub(super) const LARGE_SIZE_MIN: u64 = 1 << 20;
/// Maximum size of the extended attributes of a file in bytes.
const XATTRS_SIZE_MAX: usize = 512 << 10;

/// Open file.
pub(super) struct OpenFile {
    /// Never duplicate the descriptor: closing the duplicate would bypass the guard.
    pub(super) fd: Arc<GuardedFile>,
    pub(super) meta: Meta,
    /// Continuous data between the holes.
    pub(super) extents: Vec<Extent>,
}

/// Opens a file. Returns `None` if it no longer exists.
pub(super) fn open(root: &mut Root, entry: &Entry) -> io::Result<Option<OpenFile>> {
    let opened = root
        .parent(&entry.path)
        .and_then(|(dir, name)| Ok(dir.open_file(name)?));
    match opened {
        Ok(fd) => OpenFile::new(Arc::new(fd.into())).map(Some),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(cause) => Err(cause),
    }
}

impl OpenFile {
    fn new(fd: Arc<GuardedFile>) -> io::Result<Self> {
        let meta = Meta::of(&Status::of_file(&fd)?);
        if meta.file_type() != FileKind::File {
            return Err(io::Error::other("it is no longer a file"));
        }
        let extents = extents(&fd, &meta);
        Ok(Self { fd, meta, extents })
    }

    /// Reads the metadata and extents of the file again.
    pub(super) fn refresh(&self) -> io::Result<Self> {
        Self::new(self.fd.clone())
    }

    pub(super) fn is_sparse(&self) -> bool {
        self.data_size() != self.meta.size
    }

    /// Returns the number of bytes outside of holes.
    pub(super) fn data_size(&self) -> u64 {
        self.extents.iter().map(|extent| extent.len).sum()
    }
}

/// Returns true if a file begins like an SQLite database.
pub(super) fn is_sqlite(fd: &File) -> bool {
    let mut start = [0; SQLITE_MAGIC.len()];
    fd.read_at(&mut start, 0).is_ok() && start == *SQLITE_MAGIC
}

/// Returns the data between the holes of a file.
fn extents(fd: &File, meta: &Meta) -> Vec<Extent> {
    let size = meta.size;
    let mut extents = Vec::new();
    let mut at = 0;
    while at < size {
        let rest = Extent {
            offset: at,
            len: size - at,
        };
        if meta.allocated >= size || extents.len() == EXTENTS_MAX - 2 {
            extents.push(rest);
            break;
        }
        let start = match contents::next_data(fd, at) {
            Ok(Some(start)) if start < size => start,
            Ok(_) => break,
            // The file system does not support holes.
            Err(_) => {
                extents.push(rest);
                break;
            }
        };
        let end = contents::next_hole(fd, start).map_or(size, |end| end.min(size));
        if end <= start {
            // The file is changing. Read the rest as it is.
            extents.push(rest);
            break;
        }
        extents.push(Extent {
            offset: start,
            len: end - start,
        });
        at = end;
    }
    extents
}

/// Result of copying a file. The sink always receives as many bytes as the extents contain.
pub(super) enum CopyResult {
    /// The file did not change.
    Unchanged,
    /// The file changed. Contains a description of the change.
    Changed(String),
    /// Reading failed. Contains the position of the first missing byte.
    Failed(io::Error, u64),
}

/// Output for file contents.
pub(super) trait Sink {
    /// Returns a buffer for the next data. It is not empty.
    fn free_space(&mut self) -> Result<&mut [u8], Stopped>;

    /// Accepts the first `len` bytes of the buffer.
    fn advance(&mut self, len: usize);
}

impl Sink for StreamWriter<'_> {
    fn free_space(&mut self) -> Result<&mut [u8], Stopped> {
        StreamWriter::free_space(self)
    }

    fn advance(&mut self, len: usize) {
        StreamWriter::advance(self, len);
    }
}

/// Buffer for a small file.
#[derive(Default)]
pub(super) struct FileBuffer {
    /// Has the size of the largest file so far.
    bytes: Vec<u8>,
    len: usize,
}

impl FileBuffer {
    /// Clears the buffer, and makes room for `size` bytes.
    pub(super) fn clear(&mut self, size: u64) {
        let size = usize::try_from(size.min(LARGE_SIZE_MIN)).expect("at most 1 MiB");
        self.bytes.resize(self.bytes.len().max(size), 0);
        self.len = 0;
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

impl Sink for FileBuffer {
    fn free_space(&mut self) -> Result<&mut [u8], Stopped> {
        Ok(&mut self.bytes[self.len..])
    }

    fn advance(&mut self, len: usize) {
        self.len += len;
    }
}

/// Copies the data of a file, and hashes it on request. If the file has become shorter, fills the rest with zeros.
pub(super) fn copy(
    opened: &OpenFile,
    sink: &mut impl Sink,
    hasher: Option<&mut blake3::Hasher>,
) -> Result<CopyResult, Stopped> {
    copy_extents(opened, &opened.extents, sink, hasher)
}

/// Copies a range of the data of a file. Holes do not count towards its offsets.
pub(super) fn copy_range(
    opened: &OpenFile,
    range: Range<u64>,
    sink: &mut impl Sink,
) -> Result<CopyResult, Stopped> {
    let mut extents = Vec::new();
    let mut at = 0;
    for extent in &opened.extents {
        let (start, end) = (range.start.max(at), range.end.min(at + extent.len));
        if start < end {
            extents.push(Extent {
                offset: extent.offset + (start - at),
                len: end - start,
            });
        }
        at += extent.len;
    }
    copy_extents(opened, &extents, sink, None)
}

fn copy_extents(
    opened: &OpenFile,
    extents: &[Extent],
    sink: &mut impl Sink,
    mut hasher: Option<&mut blake3::Hasher>,
) -> Result<CopyResult, Stopped> {
    let mut left = extents.iter().map(|extent| extent.len).sum();
    let file: &File = &opened.fd;
    if opened.meta.size >= LARGE_SIZE_MIN {
        contents::expect_sequential_reads(file);
    }
    let mut short = None;
    for extent in extents {
        let (mut at, end) = (extent.offset, extent.offset + extent.len);
        while at < end {
            let room = bounded(sink.free_space()?, end - at);
            let len = match file.read_at(room, at) {
                Ok(0) => {
                    short.get_or_insert(at);
                    room.fill(0);
                    room.len()
                }
                Ok(len) => len,
                Err(cause) if cause.kind() == io::ErrorKind::Interrupted => continue,
                Err(cause) => {
                    zeros(left, sink, hasher)?;
                    return Ok(CopyResult::Failed(cause, at));
                }
            };
            if let Some(hasher) = &mut hasher {
                hasher.update(&room[..len]);
            }
            sink.advance(len);
            at += len as u64;
            left -= len as u64;
        }
    }
    Ok(compare(opened, file, short))
}

fn zeros(
    mut left: u64,
    sink: &mut impl Sink,
    mut hasher: Option<&mut blake3::Hasher>,
) -> Result<(), Stopped> {
    while left > 0 {
        let room = bounded(sink.free_space()?, left);
        room.fill(0);
        let len = room.len();
        if let Some(hasher) = &mut hasher {
            hasher.update(room);
        }
        sink.advance(len);
        left -= len as u64;
    }
    Ok(())
}

fn bounded(room: &mut [u8], len_max: u64) -> &mut [u8] {
    let len = usize::try_from(len_max).map_or(room.len(), |max| max.min(room.len()));
    &mut room[..len]
}

/// Compares a file with its state when it was opened.
fn compare(opened: &OpenFile, file: &File, short: Option<u64>) -> CopyResult {
    let before = &opened.meta;
    if let Some(at) = short {
        return CopyResult::Changed(format!(
            "shrank to {at} bytes while it was read, and is filled with zeros up to {}",
            before.size
        ));
    }
    let after = match Status::of_file(file) {
        Ok(stat) => Meta::of(&stat),
        Err(cause) => return CopyResult::Failed(cause, before.size),
    };
    let more = match file.read_at(&mut [0], before.size) {
        Ok(len) => len > 0,
        Err(cause) => return CopyResult::Failed(cause, before.size),
    };
    if more {
        return CopyResult::Changed(format!(
            "grew while it was read; only the first {} bytes are kept",
            before.size
        ));
    }
    if after.size != before.size || after.mtime != before.mtime || after.ctime != before.ctime {
        return CopyResult::Changed("changed while it was read".to_owned());
    }
    CopyResult::Unchanged
}

/// Returns the extended attributes that are portable to other machines.
pub(super) fn xattrs(fd: &File, path: &[u8], warnings: &mut Warnings) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut xattrs = Vec::new();
    let names = attributes::extended_names(fd);
    let mut size = 0;
    if names.iter().any(|name| name.starts_with(b"trusted.")) {
        warnings.add(
            WarningKind::Other,
            path,
            "has trusted extended attributes, which are left out",
        );
    }
    for name in names.into_iter().filter(|name| is_portable(name)) {
        let Ok(value) = attributes::extended(fd, &name) else {
            warnings.add(
                WarningKind::Other,
                path,
                "has an extended attribute that cannot be read",
            );
            continue;
        };
        size += name.len() + value.len();
        if size > XATTRS_SIZE_MAX {
            warnings.add(
                WarningKind::Other,
                path,
                "has too many extended attributes; some are left out",
            );
            break;
        }
        xattrs.push((name, value));
    }
    xattrs
}

/// Returns true for user attributes, capabilities and access control lists. Security labels depend on the
/// policy of the machine.
fn is_portable(name: &[u8]) -> bool {
    name.starts_with(b"user.")
        || matches!(
            name,
            b"security.capability" | b"system.posix_acl_access" | b"system.posix_acl_default"
        )
}
