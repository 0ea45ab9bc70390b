//! Writes objects to the tar stream, while other threads fetch the next ones.

use std::io;

use protocol::{
    manifest::WarningKind,
    paths::{PathEntry, PathKind},
};
use snapshot::{
    objects::{Failure, ObjectError},
    source::SourceError,
    writing::{SnapshotWriter, Stopped, StreamWriter},
};
use system::{OsError, users};
use tar::EntryType;

use super::{
    BucketSource,
    steps::{self, APART_SIZE_MIN, Action, Answer, Step},
};
use crate::files::{
    archive::{BLOCK_SIZE, NAME_SIZE_MAX, PATH_SIZE_MAX, Timestamp, owners::Owners},
    bucket::{BucketError, Entry, Folder, attributes, checksum::EtagCheck, pool},
    source::{ATTEMPTS_MAX, header::EntryHeader, name_in_tar, walk::Meta, warnings::Warnings},
};

/// Objects have no permissions. Only the owner can read what is restored to a directory.
const FILE_MODE: u32 = 0o600;
const DIRECTORY_MODE: u32 = 0o700;
const MS_PER_SECOND: i64 = 1000;

pub(super) struct Archiver<'a> {
    source: &'a BucketSource,
    folder: &'a Folder,
    writer: StreamWriter<'a>,
    warnings: &'a mut Warnings,
    owners: Owners,
    ids: (u32, u32),
    /// Ids and names of the owner of all entries, for the keys of units.
    owner: String,
    /// Directories without a marker, which wait for the time of the first object in them.
    waiting: Vec<String>,
    /// `None` while the steps of an object that is left out are ignored.
    open: Option<OpenEntry>,
    /// Number of times that the current object has changed since it was listed.
    changes: u32,
    headers: Vec<u8>,
}

/// Entry whose headers are written.
struct OpenEntry {
    indexed: PathEntry,
    /// Bytes of padded data that are not written yet.
    left: u64,
    hasher: blake3::Hasher,
    check: EtagCheck,
    /// Hash of the data, if some of it is reused.
    known_hash: Option<blake3::Hash>,
    /// A part is replaced by zeros.
    is_incomplete: bool,
    /// The entry is as the listing describes it, and needs no warning.
    is_stable: bool,
}

impl<'a> Archiver<'a> {
    pub(super) fn new(
        source: &'a BucketSource,
        writer: StreamWriter<'a>,
        warnings: &'a mut Warnings,
    ) -> Self {
        let owners = Owners::of_this_machine();
        let (uid, gid) = users::real_ids();
        Self {
            source,
            folder: &source.tree.folder,
            writer,
            warnings,
            owner: format!("{uid}:{gid}:{}:{}", owners.user(uid), owners.group(gid)),
            owners,
            ids: (uid, gid),
            waiting: vec![String::new()],
            open: None,
            changes: 0,
            headers: Vec::new(),
        }
    }

    pub(super) fn write_all(
        mut self,
        output: &SnapshotWriter,
        entries: &[&Entry],
    ) -> Result<(), SourceError> {
        let (folder, index, owner) = (self.folder, self.source.index, self.owner.clone());
        let steps = entries.iter().flat_map(|entry| {
            output.count_entry();
            let key = steps::unit_key(folder, entry, &owner);
            steps::plan(entry, key.and_then(|key| output.find_unit(index, &key)))
        });
        pool::for_each(steps, |step| step.fetch(folder), |done| self.take(done))?;
        self.write_waiting(0)?;
        // A tar ends with two blocks of zeros.
        self.writer.write(&[0; 2 * BLOCK_SIZE])?;
        Ok(self.writer.finish(&[])?)
    }

    fn take(&mut self, (step, answer): (Step<'_>, Answer)) -> Result<(), SourceError> {
        let entry = step.entry;
        if let (Some(open), Some(Ok(part))) = (&mut self.open, &answer) {
            open.check.add(part);
        }
        match step.action {
            Action::Known(unit) => {
                self.write_waiting(seconds(entry))?;
                self.writer.begin_found_unit(Some(unit))?;
            }
            Action::Begin { len, hash, .. } => self.begin(entry, len, hash, answer)?,
            _ if self.open.is_none() => {}
            Action::Read(range) => {
                let data = match answer {
                    Some(Ok(fetched)) => fetched.data,
                    Some(Err(error)) => self.lose(entry, range.start, error).map(|()| "".into())?,
                    None => "".into(),
                };
                self.write_data(entry, &data, range.end - range.start)?;
            }
            Action::Reuse(chunk, len) => {
                self.writer.reuse_chunk(chunk)?;
                self.advance(entry, len)?;
            }
        }
        Ok(())
    }

    fn begin(
        &mut self,
        entry: &Entry,
        len: u64,
        known_hash: Option<blake3::Hash>,
        answer: Answer,
    ) -> Result<(), SourceError> {
        let path = entry.path();
        if path.len() + "./".len() >= PATH_SIZE_MAX {
            let error = ObjectError {
                kind: Failure::Unreadable,
                message: format!("the path of the key {:?} is too long", entry.key),
                cause: None,
            };
            return self.leave_out(entry, error);
        }
        let fetched = match answer {
            Some(Ok(fetched)) => fetched,
            Some(Err(error)) if !entry.is_directory => return self.recover(entry, error),
            Some(Err(error)) if is_fatal(&error) => return Err(self.failed(error)),
            // Some servers list markers that they do not return. The directory loses no content.
            Some(Err(_)) | None => {
                self.waiting.push(path.to_owned());
                return Ok(());
            }
        };
        self.write_waiting(seconds(entry))?;
        let key = Some(&*entry.key).filter(|key| *key != path);
        let mut xattrs = attributes::encode(&fetched.headers, key);
        let fits = |(name, _): &(Vec<u8>, Vec<u8>)| name.len() <= NAME_SIZE_MAX;
        let is_complete = xattrs.iter().all(fits);
        if !is_complete {
            let what = "has metadata with too long a name, which is left out";
            self.warnings.add(WarningKind::Other, path.as_bytes(), what);
            xattrs.retain(fits);
        }
        let size = (!entry.is_directory).then(|| entry.size());
        let mut check = EtagCheck::default();
        check.add(&fetched);
        self.open = Some(OpenEntry {
            indexed: self.write_header(path, size, seconds(entry), &xattrs)?,
            left: steps::padded_len(entry),
            hasher: blake3::Hasher::new(),
            check,
            known_hash,
            is_incomplete: false,
            is_stable: is_complete && self.changes == 0,
        });
        if entry.size() >= APART_SIZE_MIN {
            self.writer.end_chunk()?;
        }
        self.write_data(entry, &fetched.data, len)
    }

    /// Handles a file whose first request has failed. If it has changed, writes its present version.
    fn recover(&mut self, entry: &Entry, error: ObjectError) -> Result<(), SourceError> {
        if error.kind != Failure::Changed || self.changes + 1 >= ATTEMPTS_MAX {
            return self.leave_out(entry, error);
        }
        let folder = self.folder;
        let mut present = entry.clone();
        match folder.store.read(&folder.full_key(&entry.key), None, 0..0) {
            // Two descriptions agree, so the answer between them was wrong.
            Ok(found) if self.changes > 0 && entry.version.as_ref() == Some(&found.version) => {
                let error = ObjectError {
                    kind: Failure::Unreadable,
                    message: format!("the server does not return {:?} as it is stored", entry.key),
                    cause: None,
                };
                return self.leave_out(entry, error);
            }
            Ok(found) => present.version = Some(found.version),
            Err(error) => return self.leave_out(entry, error),
        }
        self.changes += 1;
        // One request at a time, because the pool may have used up its memory.
        let mut steps = steps::plan(&present, None);
        steps.try_for_each(|(step, _)| self.take(step.fetch(folder)))?;
        self.changes -= 1;
        Ok(())
    }

    fn leave_out(&mut self, entry: &Entry, error: ObjectError) -> Result<(), SourceError> {
        let path = entry.path().as_bytes();
        let what = match error.kind {
            Failure::Missing => "vanished before it was read, and is left out",
            Failure::Changed => "kept changing while it was read, and is left out",
            _ => {
                let cause = self.skippable(error)?;
                return self.warnings.add_unreadable(path, cause);
            }
        };
        self.warnings.add(WarningKind::Changed, path, what);
        Ok(())
    }

    /// Reports a part of the open entry that cannot be read. Its headers are in the stream already, so zeros take its place.
    fn lose(&mut self, entry: &Entry, at: u64, error: ObjectError) -> Result<(), SourceError> {
        let path = entry.path().as_bytes();
        let open = self.open.as_mut().expect("the caller has checked it");
        // The hash of such an entry is that of its old content.
        if open.known_hash.is_some() {
            return Err(self.failed(error));
        }
        let is_first = !std::mem::replace(&mut open.is_incomplete, true);
        if !matches!(error.kind, Failure::Missing | Failure::Changed) {
            let cause = self.skippable(error)?;
            if is_first {
                self.warnings.add_unreadable_from(path, at, cause)?;
            }
        } else if is_first {
            let what = format!("changed while it was read, and has zeros from byte {at} on");
            self.warnings.add(WarningKind::Changed, path, &what);
        }
        Ok(())
    }

    /// Returns the cause for a warning, or fails if the export may not go on without the object.
    fn skippable(&self, error: ObjectError) -> Result<io::Error, SourceError> {
        match error.kind {
            _ if is_fatal(&error) => Err(self.failed(error)),
            _ if !self.source.skip_unreadable => {
                let hint =
                    "make it readable, or leave it out with `--exclude` or `--skip-unreadable`";
                let (cause, hint) = (Box::new(error), Some(hint.to_owned()));
                Err(BucketError { cause, hint }.of_source(&self.folder.url))
            }
            Failure::Denied => Ok(OsError::DENIED.into()),
            _ => Ok(io::Error::other(
                "it is archived, or the server does not return it",
            )),
        }
    }

    fn failed(&self, error: ObjectError) -> SourceError {
        match error.kind {
            Failure::Interrupted => Stopped.into(),
            _ => BucketError::from(error).of_source(&self.folder.url),
        }
    }

    /// Writes `len` bytes of the open entry: `data`, and zeros after it.
    fn write_data(&mut self, entry: &Entry, data: &[u8], len: u64) -> Result<(), SourceError> {
        let open = self.open.as_mut().expect("the headers are written");
        let data = if open.is_incomplete { &[] } else { data };
        let zeros = vec![0; len as usize - data.len()];
        let written = steps::padded_len(entry) - open.left + data.len() as u64;
        let lost = entry.size().saturating_sub(written).min(zeros.len() as u64);
        open.hasher.update(data).update(&zeros[..lost as usize]);
        self.writer.write(data)?;
        self.writer.write(&zeros)?;
        self.advance(entry, len)
    }

    /// Counts written bytes of the open entry, and ends it after the last one.
    fn advance(&mut self, entry: &Entry, len: u64) -> Result<(), SourceError> {
        let is_done = |open: &mut OpenEntry| {
            open.left -= len;
            open.left == 0
        };
        let Some(mut open) = self.open.take_if(is_done) else {
            return Ok(());
        };
        if open.check.has_failed() {
            open.is_stable = false;
            let what = "did not match the MD5 in its ETag while it was read, and may be damaged; the next export reads it again";
            self.warnings
                .add(WarningKind::Changed, entry.path().as_bytes(), what);
        }
        let hash = open.known_hash.unwrap_or_else(|| open.hasher.finalize());
        open.indexed.hash = (!entry.is_directory).then(|| hash.into());
        open.indexed.tar_len += steps::padded_len(entry);
        self.writer.end_entry(&open.indexed, &self.headers);
        let key = steps::unit_key(self.folder, entry, &self.owner);
        Ok(
            match key.filter(|_| open.is_stable && !open.is_incomplete) {
                Some(key) => self.writer.end_unit(key),
                None => self.writer.abandon_unit(),
            }?,
        )
    }

    /// Writes the directories that have no time of their own.
    fn write_waiting(&mut self, seconds: i64) -> Result<(), Stopped> {
        for path in std::mem::take(&mut self.waiting) {
            let indexed = self.write_header(&path, None, seconds, &[])?;
            self.writer.end_entry(&indexed, &self.headers);
            self.writer.abandon_unit()?;
        }
        Ok(())
    }

    /// Writes the headers of a file with a size, or of a directory. Returns its line in the path index, without the data.
    fn write_header(
        &mut self,
        path: &str,
        file_size: Option<u64>,
        seconds: i64,
        xattrs: &[(Vec<u8>, Vec<u8>)],
    ) -> Result<PathEntry, Stopped> {
        let (kind, entry_type, mode) = match file_size {
            Some(_) => (PathKind::File, EntryType::Regular, FILE_MODE),
            None => (PathKind::Directory, EntryType::Directory, DIRECTORY_MODE),
        };
        let (size, mtime) = (file_size.unwrap_or(0), Timestamp { seconds, nanos: 0 });
        let name = name_in_tar(path.as_bytes(), file_size.is_none());
        let header = EntryHeader {
            name: &name,
            entry_type,
            meta: &Meta {
                dev: 0,
                ino: 0,
                nlink: 1,
                mode,
                uid: self.ids.0,
                gid: self.ids.1,
                size,
                allocated: size,
                mtime,
                ctime: mtime,
            },
            link: &[],
            xattrs,
            sparse: None,
            size,
        };
        self.headers.clear();
        header.write(&self.owners, &mut self.headers);
        self.writer.mark_header();
        self.writer.write(&self.headers)?;
        Ok(PathEntry {
            kind,
            mode,
            size,
            seconds,
            nanos: 0,
            tar_len: self.headers.len() as u64,
            hash: None,
            path: name,
        })
    }
}

fn seconds(entry: &Entry) -> i64 {
    let version = entry.version.as_ref();
    version.map_or(0, |version| version.modified_ms.div_euclid(MS_PER_SECOND))
}

pub(super) fn is_fatal(error: &ObjectError) -> bool {
    matches!(error.kind, Failure::Interrupted | Failure::Unavailable)
}
