//! Exports standard input as a file tree with one file.
//!
//! The headers of a tar entry contain the size and the time of the file. Here, the size is only known at the end, so the
//! headers are written last, and the snapshot puts them in their place.

use std::{
    io::{self, IsTerminal, Read},
    path::PathBuf,
    time::SystemTime,
};

use protocol::{
    manifest::{Engine, SourceMeta, StreamKind, TableKeys},
    paths::{PathEntry, PathKind},
};
use snapshot::{
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamDecl, recovery_file},
};
use system::users;
use tar::EntryType;

use super::{header::EntryHeader, name_in_tar, seconds, walk::Meta};
use crate::files::archive::{BLOCK_SIZE, NAME_SIZE_MAX, Timestamp, owners::Owners, padding};

/// Permissions of the file: only its owner can read it.
const MODE: u32 = 0o600;

/// Standard input.
#[derive(Debug)]
pub struct StdinSource {
    index: u32,
    /// Name of the file in the snapshot.
    name: String,
}

impl StdinSource {
    /// Reads standard input as a file with this name.
    ///
    /// # Errors
    /// The name is not that of a file, or standard input is a terminal.
    pub fn open(name: &str, index: u32) -> Result<Self, SourceError> {
        if matches!(name, "" | "." | "..")
            || name.contains(['/', '\0'])
            || name.len() > NAME_SIZE_MAX
        {
            let what = format!("cannot export standard input as {name:?}: it is not a file name");
            return Err(SourceError::Unsupported { what });
        }
        if io::stdin().is_terminal() {
            let what = "cannot export standard input: it is a terminal".to_owned();
            return Err(SourceError::Unsupported { what });
        }
        Ok(Self {
            index,
            name: name.to_owned(),
        })
    }

    /// Returns the tar headers and the path index of the file.
    fn entry(&self, size: u64, hash: blake3::Hash) -> (Vec<u8>, PathEntry) {
        let mtime = Timestamp {
            seconds: seconds(SystemTime::now()),
            nanos: 0,
        };
        let meta = Meta {
            dev: 0,
            ino: 0,
            nlink: 1,
            mode: MODE,
            uid: users::real_ids().0,
            gid: users::real_ids().1,
            size,
            allocated: size,
            mtime,
            ctime: mtime,
        };
        let name = name_in_tar(self.name.as_bytes(), false);
        let header = EntryHeader {
            name: &name,
            entry_type: EntryType::Regular,
            meta: &meta,
            link: &[],
            xattrs: &[],
            sparse: None,
            size,
        };
        let mut headers = Vec::new();
        header.write(&Owners::of_this_machine(), &mut headers);
        let entry = PathEntry {
            kind: PathKind::File,
            mode: MODE,
            size,
            seconds: mtime.seconds,
            nanos: mtime.nanos,
            tar_len: headers.len() as u64 + size + padding(size) as u64,
            hash: Some(hash.into()),
            path: name,
        };
        (headers, entry)
    }
}

impl Source for StdinSource {
    fn identity(&self) -> Vec<u8> {
        [b"stdin\0", self.name.as_bytes()].concat()
    }

    fn size_hint(&self) -> Option<u64> {
        None
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let mut writer = output.stream(StreamDecl {
            source: self.index,
            position: 0,
            kind: StreamKind::Tree,
            name: self.name.clone(),
            file: recovery_file(self.index, &self.name, "tar"),
            columns: Vec::new(),
            keys: TableKeys::default(),
        });
        let (mut input, mut size) = (io::stdin().lock(), 0);
        let mut hasher = blake3::Hasher::new();
        loop {
            let room = writer.free_space()?;
            match input.read(room) {
                Ok(0) => break,
                Ok(len) => {
                    hasher.update(&room[..len]);
                    writer.advance(len);
                    size += len as u64;
                }
                Err(cause) if cause.kind() == io::ErrorKind::Interrupted => {}
                Err(cause) => {
                    let path = PathBuf::from("standard input");
                    return Err(SourceError::Io { path, cause });
                }
            }
        }
        if size == 0 {
            return Err(SourceError::EmptyInput);
        }
        writer.write(&[0; BLOCK_SIZE][..padding(size)])?;
        let (headers, entry) = self.entry(size, hasher.finalize());
        writer.end_entry(&entry, &headers);
        writer.abandon_unit()?;
        // A tar ends with two blocks of zeros.
        writer.write(&[0; 2 * BLOCK_SIZE])?;
        writer.finish_with_front(headers)?;
        Ok(SourceMeta::new(Engine::TREE, &self.name))
    }
}
