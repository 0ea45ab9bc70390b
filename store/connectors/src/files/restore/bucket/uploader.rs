//! Writes the entries of a tar as objects: many small ones at a time, and a large one in parts.

use std::{collections::BTreeSet, sync::atomic::Ordering};

use bytes::Bytes;
use snapshot::{
    objects::{Failure, Headers, ObjectError},
    target::{StreamReport, TargetError},
};

use super::{failed, key_of, original_key};
use crate::files::{
    bucket::{
        Folder, attributes,
        checksum::EtagCheck,
        pool::{Pool, with_pool},
    },
    restore::{
        header::Kind,
        reader::{DataSink, Entry, Reader},
        skipped::Skipped,
        write_zeros,
    },
};

/// Size in bytes of the parts of an upload, and of the largest object without parts. S3 needs at least 5 MiB.
pub(super) const PART_SIZE: u64 = 8 << 20;
/// Maximum number of parts, as in S3.
const PARTS_MAX: u64 = 10_000;
/// Maximum size of an object in bytes.
const OBJECT_SIZE_MAX: u64 = 5 << 40;
/// Header whose value `*` lets an existing object stay.
pub(super) const CONDITION: &str = "if-none-match";

enum Job {
    Write(String, Headers, Bytes),
    Part {
        key: String,
        upload: String,
        number: usize,
        data: Bytes,
    },
}

/// ETag of a part, or `None` for a whole object.
type Outcome = Result<Option<String>, ObjectError>;
/// Passes the data of a file on. Returns false if some of it is damaged.
pub(in crate::files::restore) type Body<'a> =
    dyn FnMut(&mut DataSink<'_>) -> Result<bool, TargetError> + 'a;

pub(super) struct Uploader<'a, 'p> {
    folder: &'a Folder,
    pool: &'a mut Pool<'p, Job, Outcome>,
    /// Existing keys that the snapshot has not named so far.
    obsolete: &'a mut BTreeSet<Box<str>>,
    /// Hashes of the keys that were written under their paths, to which hard links can refer.
    linkable: BTreeSet<[u8; 16]>,
    skipped: Skipped,
    /// Number of objects that are written under their paths, because their keys are unsafe.
    renamed: u64,
    entries: u64,
}

/// Writes all entries, and removes their keys from `obsolete`.
pub(super) fn upload(
    folder: &Folder,
    reader: &mut Reader<'_>,
    obsolete: &mut BTreeSet<Box<str>>,
    warnings: &mut Vec<String>,
) -> Result<StreamReport, TargetError> {
    with_uploader(folder, obsolete, |uploader| {
        uploader.write_all(reader)?;
        let renamed = uploader.renamed;
        warnings.extend((renamed > 0).then(|| {
            format!("objects whose keys have a part `.` or `..`, and which got the paths in `souverain ls` instead: {renamed}")
        }));
        let mut skipped = reader.skipped.take();
        skipped.extend(uploader.skipped.take());
        Ok(StreamReport {
            entries: uploader.entries,
            skipped,
            ..StreamReport::default()
        })
    })
}

pub(super) fn with_uploader<T>(
    folder: &Folder,
    obsolete: &mut BTreeSet<Box<str>>,
    work: impl FnOnce(&mut Uploader<'_, '_>) -> T,
) -> T {
    let run = |job: Job| job.run(folder);
    with_pool(run, |pool| {
        work(&mut Uploader {
            folder,
            pool,
            obsolete,
            linkable: BTreeSet::new(),
            skipped: Skipped::default(),
            renamed: 0,
            entries: 0,
        })
    })
}

impl Job {
    fn run(self, folder: &Folder) -> Outcome {
        match self {
            Self::Write(key, headers, data) => {
                folder.changes.written.fetch_add(1, Ordering::Relaxed);
                match folder.store.write(&key, &headers, data) {
                    Err(error) if is_taken(&headers, &error) => Ok(None),
                    written => written.map(|()| None),
                }
            }
            Self::Part {
                key,
                upload,
                number,
                data,
            } => (folder.store.write_part(&key, &upload, number, data)).map(Some),
        }
    }
}

impl Uploader<'_, '_> {
    fn write_all(&mut self, reader: &mut Reader<'_>) -> Result<(), TargetError> {
        // A directory needs a marker only if it is empty, or had one.
        let mut directory: Option<Entry> = None;
        loop {
            let next = reader.next()?;
            if let Some(last) = directory.take() {
                let inside = [&last.path[..], b"/"].concat();
                let has_content = next
                    .as_ref()
                    .is_some_and(|one| one.path.starts_with(&inside));
                if !has_content || original_key(&last).is_some() {
                    self.write_entry(&last, &mut |_| Ok(true))?;
                } else if let Ok(key) = key_of(&last, self.folder) {
                    // Some servers delete the content of a directory with its marker.
                    self.obsolete.remove(&*key);
                }
            }
            let Some(entry) = next else {
                return self.wait(&mut Vec::new());
            };
            match entry.kind {
                Kind::Directory => directory = Some(entry).filter(|one| !one.path.is_empty()),
                _ => self.write_entry(&entry, &mut |sink| reader.body(&entry, sink))?,
            }
        }
    }

    fn write_entry(&mut self, entry: &Entry, body: &mut Body<'_>) -> Result<(), TargetError> {
        let key = key_of(entry, self.folder).and_then(|key| match entry.size {
            0..=OBJECT_SIZE_MAX => Ok(key),
            _ => Err("is too large"),
        });
        let key = match key {
            Ok(key) => key,
            Err(reason) => {
                let what = format!("{reason}, and is left out of the bucket");
                self.skipped.add_entry(&entry.path, &what);
                return Ok(());
            }
        };
        self.obsolete.remove(&*key);
        self.renamed += u64::from(original_key(entry).is_some_and(|original| original != key));
        let (headers, has_invalid) = attributes::decode(&entry.attributes.xattrs);
        if has_invalid {
            let what = "has metadata that no request can carry, which is left out";
            self.skipped.add_entry(&entry.path, what);
        }
        let full_key = self.folder.full_key(&key);
        let (is_written, reason) = match &entry.kind {
            Kind::HardLink(first) => (
                self.copy(first, full_key)?,
                "is a hard link to a file that is not restored, or that the server returns damaged",
            ),
            _ => (
                self.write(full_key, headers, entry.size, body)?,
                "is damaged, and is left out",
            ),
        };
        if !is_written {
            self.skipped.add_entry(&entry.path, reason);
            return Ok(());
        }
        self.entries += 1;
        if key.as_bytes() == entry.path {
            self.linkable.insert(short_hash(&entry.path));
        }
        Ok(())
    }

    /// Writes the object of a hard link, with the content of the one that this import has written for `first`.
    fn copy(&mut self, first: &[u8], key: String) -> Result<bool, TargetError> {
        if !self.linkable.contains(&short_hash(first)) {
            return Ok(false);
        }
        self.wait(&mut Vec::new())?;
        let folder = self.folder;
        let first = folder.full_key(&String::from_utf8_lossy(first));
        let read = |version, range| {
            let read = folder.store.read(&first, version, range);
            read.map_err(|error| failed(folder, error))
        };
        let found = read(None, 0..0)?;
        let size = found.version.size;
        self.write(key, found.headers.clone(), size, &mut |sink| {
            let mut check = EtagCheck::default();
            for start in (0..size).step_by(PART_SIZE as usize) {
                let range = start..size.min(start + PART_SIZE);
                let part = read(Some(&found.version), range)?;
                check.add(&part);
                sink(start, &part.data)?;
            }
            Ok(!check.has_failed())
        })
    }

    /// Writes an object. Returns false, and leaves the key as it was, if the data is damaged.
    pub(super) fn write(
        &mut self,
        key: String,
        headers: Headers,
        size: u64,
        body: &mut Body<'_>,
    ) -> Result<bool, TargetError> {
        if size > PART_SIZE {
            return self.write_large(&key, &headers, size, body);
        }
        let mut data = Vec::with_capacity(size as usize);
        let is_intact = without_holes(size, body, &mut |bytes| {
            data.extend_from_slice(bytes);
            Ok(())
        })?;
        if is_intact {
            self.push(Job::Write(key, headers, data.into()), size, &mut Vec::new())?;
        }
        Ok(is_intact)
    }

    pub(super) fn write_large(
        &mut self,
        key: &str,
        headers: &Headers,
        size: u64,
        body: &mut Body<'_>,
    ) -> Result<bool, TargetError> {
        // From here on, the pool has only the few parts of this upload.
        self.wait(&mut Vec::new())?;
        let folder = self.folder;
        let upload = folder.store.begin_upload(key, headers);
        let upload = upload.map_err(|error| failed(folder, error))?;
        let written = self.write_parts(key, headers, &upload, size, body);
        if !matches!(written, Ok(true)) {
            // A part that arrives after the abort could stay.
            self.pool.discard();
            if !folder.store.abort_upload(key, &upload) {
                folder.changes.open_uploads.fetch_add(1, Ordering::Relaxed);
            }
        }
        written
    }

    fn write_parts(
        &mut self,
        key: &str,
        headers: &Headers,
        upload: &str,
        size: u64,
        body: &mut Body<'_>,
    ) -> Result<bool, TargetError> {
        let part_size = PART_SIZE.max(size.div_ceil(PARTS_MAX));
        let (mut part, mut sent, mut etags) = (Vec::new(), 0, Vec::new());
        let is_intact = without_holes(size, body, &mut |mut bytes| {
            while !bytes.is_empty() {
                let len = part_size.min(size - sent);
                let room = len as usize - part.len();
                let (now, later) = bytes.split_at(room.min(bytes.len()));
                part.reserve_exact(room);
                part.extend_from_slice(now);
                bytes = later;
                if now.len() == room {
                    let job = Job::Part {
                        key: key.to_owned(),
                        upload: upload.to_owned(),
                        number: (sent / part_size) as usize + 1,
                        data: std::mem::take(&mut part).into(),
                    };
                    sent += len;
                    self.push(job, len, &mut etags)?;
                }
            }
            Ok(())
        })?;
        self.wait(&mut etags)?;
        if is_intact {
            let folder = self.folder;
            folder.changes.written.fetch_add(1, Ordering::Relaxed);
            let finished = folder.store.finish_upload(key, upload, &etags);
            if finished
                .as_ref()
                .is_err_and(|error| is_taken(headers, error))
            {
                return Ok(false);
            }
            finished.map_err(|error| failed(folder, error))?;
        }
        Ok(is_intact)
    }

    /// Adds a job. The ETags of parts that end meanwhile go to `etags`.
    fn push(&mut self, job: Job, size: u64, etags: &mut Vec<String>) -> Result<(), TargetError> {
        let take = |outcome: Outcome| outcome.map(|etag| etags.extend(etag));
        let pushed = self.pool.push(job, size, take);
        pushed.map_err(|error| failed(self.folder, error))
    }

    pub(super) fn wait(&mut self, etags: &mut Vec<String>) -> Result<(), TargetError> {
        let take = |outcome: Outcome| outcome.map(|etag| etags.extend(etag));
        let finished = self.pool.finish(take);
        finished.map_err(|error| failed(self.folder, error))
    }
}

/// Passes all `size` bytes of a file to `write`, with zeros in the place of its holes.
pub(in crate::files::restore) fn without_holes(
    size: u64,
    body: &mut Body<'_>,
    write: &mut dyn FnMut(&[u8]) -> Result<(), TargetError>,
) -> Result<bool, TargetError> {
    let mut at = 0;
    let is_intact = body(&mut |offset, bytes| {
        write_zeros(offset - at, write)?;
        at = offset + bytes.len() as u64;
        write(bytes)
    })?;
    write_zeros(size - at, write).map(|()| is_intact)
}

/// Returns true if a write with [`CONDITION`] has found an object. That can be its own, after a lost answer.
fn is_taken(headers: &Headers, error: &ObjectError) -> bool {
    error.kind == Failure::Changed && headers.contains_key(CONDITION)
}

fn short_hash(path: &[u8]) -> [u8; 16] {
    blake3::hash(path).as_bytes().as_chunks().0[0]
}
