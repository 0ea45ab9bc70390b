//! Describes the entries of a tar archive of format 1 as a path index does.

use std::{
    io::{self, BufRead},
    ops::Range,
};

use protocol::paths::{PathEntry, PathKind};
use tar::{EntryType, Header};

const BLOCK_SIZE: usize = 512;
/// Maximum size in bytes of the headers of one entry.
const HEADERS_SIZE_MAX: usize = 16 << 20;
/// Maximum length of a path in bytes. Its line must fit into a segment, even if each byte is escaped.
const PATH_LEN_MAX: usize = 256 << 10;
/// Offset of the flag in a block of a sparse map that announces another one.
const MAP_CONTINUES_AT: usize = 504;

/// Reader of the entries of a file tree.
#[derive(Debug)]
pub struct ArchiveReader<R> {
    archive: R,
    /// Headers of the current entry.
    headers: Vec<u8>,
}

impl<R: BufRead> ArchiveReader<R> {
    pub fn new(archive: R) -> Self {
        let headers = Vec::new();
        Self { archive, headers }
    }

    /// Reads the next entry with its data. Returns it with its headers, or `None` at the end of the archive.
    ///
    /// # Errors
    /// The archive cannot be read, is malformed, or ends early.
    pub fn next_entry(&mut self) -> io::Result<Option<(PathEntry, &[u8])>> {
        self.headers.clear();
        let (mut long_name, mut time) = (None, None);
        let header = loop {
            let block = self.read_headers(BLOCK_SIZE)?;
            let block = &self.headers[block];
            if block.iter().all(|&byte| byte == 0) {
                return Ok(None);
            }
            let header = Header::from_byte_slice(block).clone();
            let kind = header.entry_type();
            if !(kind.is_gnu_longname() || kind.is_gnu_longlink() || kind.is_pax_local_extensions())
            {
                break header;
            }
            let len = usize::try_from(header.entry_size()?).map_err(|_| malformed())?;
            let record = self.read_headers(len)?;
            let record = &self.headers[record];
            if kind.is_gnu_longname() {
                long_name = Some(record.strip_suffix(b"\0").unwrap_or(record).to_vec());
            } else if kind.is_pax_local_extensions() {
                time = pax_time(record);
            }
        };
        let path = long_name.unwrap_or_else(|| header.path_bytes().into_owned());
        let (kind, stored) = (kind_of(&header)?, header.entry_size()?);
        let mut map_continues = header.entry_type().is_gnu_sparse()
            && header.as_gnu().is_some_and(|gnu| gnu.is_extended());
        while map_continues {
            let block = self.read_headers(BLOCK_SIZE)?;
            map_continues = self.headers[block][MAP_CONTINUES_AT] == 1;
        }
        let is_file = kind == PathKind::File;
        if path.len() > PATH_LEN_MAX || (!is_file && stored > 0) {
            return Err(malformed());
        }
        let hash = self.hash_data(stored)?;
        let (seconds, nanos) = match time {
            Some(time) => time,
            None => (i64::try_from(header.mtime()?).map_err(|_| malformed())?, 0),
        };
        let entry = PathEntry {
            kind,
            mode: header.mode()? & 0o7777,
            size: header.size()?,
            seconds,
            nanos,
            tar_len: self.headers.len() as u64 + stored.next_multiple_of(BLOCK_SIZE as u64),
            hash: is_file.then_some(hash.into()),
            path,
        };
        Ok(Some((entry, &self.headers)))
    }

    /// Appends `len` bytes and their padding to the headers, and returns the place of these bytes.
    fn read_headers(&mut self, len: usize) -> io::Result<Range<usize>> {
        let start = self.headers.len();
        if len > HEADERS_SIZE_MAX - start {
            return Err(malformed());
        }
        let end = start + len.next_multiple_of(BLOCK_SIZE);
        self.headers.resize(end, 0);
        self.archive.read_exact(&mut self.headers[start..])?;
        Ok(start..start + len)
    }

    /// Reads the data of an entry and its padding.
    fn hash_data(&mut self, len: u64) -> io::Result<blake3::Hash> {
        let (mut hasher, mut left) = (blake3::Hasher::new(), len);
        while left > 0 {
            let bytes = self.archive.fill_buf()?;
            let taken = bytes.len().min(usize::try_from(left).unwrap_or(usize::MAX));
            if taken == 0 {
                return Err(malformed());
            }
            hasher.update(&bytes[..taken]);
            self.archive.consume(taken);
            left -= taken as u64;
        }
        let padding = (len.next_multiple_of(BLOCK_SIZE as u64) - len) as usize;
        self.archive.read_exact(&mut [0; BLOCK_SIZE][..padding])?;
        Ok(hasher.finalize())
    }
}

fn kind_of(header: &Header) -> io::Result<PathKind> {
    Ok(match header.entry_type() {
        EntryType::Regular | EntryType::GNUSparse => PathKind::File,
        EntryType::Directory => PathKind::Directory,
        EntryType::Link => PathKind::HardLink,
        EntryType::Symlink => PathKind::Symlink,
        EntryType::Fifo => PathKind::Fifo,
        _ => return Err(malformed()),
    })
}

/// Returns the seconds, rounded down, and the nanoseconds of `mtime`, which is the first of the pax records that have it.
fn pax_time(records: &[u8]) -> Option<(i64, u32)> {
    let first = records.split(|&byte| byte == b'\n').next()?;
    let (_, record) = std::str::from_utf8(first).ok()?.split_once(' ')?;
    let time = record.strip_prefix("mtime=")?;
    let (seconds, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let seconds: i64 = seconds.parse().ok()?;
    let nanos: u32 = format!("{fraction:0<9}").get(..9)?.parse().ok()?;
    match time.starts_with('-') && nanos > 0 {
        true => Some((seconds.checked_sub(1)?, 1_000_000_000 - nanos)),
        false => Some((seconds, nanos)),
    }
}

fn malformed() -> io::Error {
    io::ErrorKind::InvalidData.into()
}
