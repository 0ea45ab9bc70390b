//! Restores a file tree to a folder in a bucket.
//!
//! A bucket has no transactions. Each object appears whole as soon as it is written, and stays if the import fails later.
//! Only the deletions of `--replace` wait for [`Target::commit`].

pub(super) mod additions;
pub(super) mod compare;
pub(super) mod uploader;

use std::{collections::BTreeSet, ffi::OsStr, path::Path, sync::atomic::Ordering};

use protocol::manifest::{SourceMeta, Stream, StreamMeta, WarningKind};
use snapshot::{
    import::Gap,
    objects::{Failure, ObjectError, has_dot_part},
    target::{
        Conclusion, Content, Deletion, Existing, ImportOptions, StreamReport, Target, TargetError,
    },
};

use super::{
    header::Kind,
    reader::{Entry, Reader},
};
use crate::files::bucket::{
    BucketError, Buckets, Folder, Object, arrange, attributes, names, pool,
};

/// Maximum size of a key in bytes, as in S3.
const KEY_SIZE_MAX: usize = 1024;

/// Folder to restore a tree to.
#[derive(Debug)]
pub struct BucketTarget {
    folder: Folder,
    /// Objects that the last check has found, if they are to be replaced.
    existing: Vec<Object>,
    /// Keys that the commit deletes.
    obsolete: BTreeSet<Box<str>>,
    skip_damaged: bool,
    warnings: Vec<String>,
}

impl BucketTarget {
    /// Returns the target at an address. Makes no request.
    pub fn open(given: &OsStr, buckets: &Buckets) -> Result<Self, TargetError> {
        let folder = buckets.open(given);
        Ok(Self {
            folder: folder.map_err(|error| error.of_target(given))?,
            existing: Vec::new(),
            obsolete: BTreeSet::new(),
            skip_damaged: false,
            warnings: Vec::new(),
        })
    }

    /// Fails if `--replace` would delete data that must stay, or cannot delete an object safely.
    fn check_deletion(&self, source: &SourceMeta) -> Result<(), TargetError> {
        let refuse = |what: String| {
            let hint = "nothing was changed; choose another prefix, or add the files with `souverain import --merge`";
            let message = format!("`--replace` {what}");
            Err(BucketError::new(message, Some(hint)).of_target(&self.folder.url))
        };
        for Object { key, .. } in &self.existing {
            if self.folder.is_of_holder(key) {
                return refuse("would delete the copies of this node".to_owned());
            }
            if has_dot_part(key) {
                return refuse(format!("cannot delete {key:?}: it has a part `.` or `..`"));
            }
        }
        let unread = BTreeSet::from_iter(Gap::all(source).filter_map(|gap| gap.unreadable_path()));
        if unread.is_empty() {
            return Ok(());
        }
        let mut kinds = source.warnings.iter().map(|warning| warning.kind);
        let has_more = kinds.any(|kind| matches!(kind, WarningKind::More(_)));
        for entry in arrange(self.existing.clone()) {
            let is_unread = |path: &Path| unread.contains(path.as_os_str().as_encoded_bytes());
            if entry.size() > 0 && (has_more || Path::new(entry.path()).ancestors().any(is_unread))
            {
                let key = entry.key;
                return refuse(format!(
                    "would delete {key:?}, which the snapshot may lack: the export could not read all files"
                ));
            }
        }
        Ok(())
    }
}

impl Target for BucketTarget {
    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        let folder = &self.folder;
        if options.existing == Existing::Replace {
            self.existing = folder.list().map_err(|error| failed(folder, error))?;
            return self.check_deletion(source);
        }
        match (folder.is_empty(), options.existing) {
            (Ok(false), Existing::Refuse) => Err(TargetError::NotEmpty(folder.url.clone())),
            (Ok(_), _) => Ok(()),
            // A merge needs no listing.
            (Err(error), Existing::Merge) if error.kind == Failure::Denied => Ok(()),
            (Err(error), _) => Err(failed(folder, error)),
        }
    }

    fn deletion(
        &mut self,
        _: &[&Stream],
        _: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        let sizes = self.existing.iter().map(|object| object.version.size);
        Ok((!self.existing.is_empty()).then(|| Deletion {
            target: self.folder.url.clone(),
            files: self.existing.len() as u64,
            bytes: sizes.fold(0, u64::saturating_add),
            ..Deletion::default()
        }))
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.check(source, options)?;
        let existing = std::mem::take(&mut self.existing);
        self.obsolete = existing.into_iter().map(|object| object.key).collect();
        self.skip_damaged = options.skip_damaged;
        Ok(())
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let mut reader = Reader::new(content, &meta.name, meta.bytes, self.skip_damaged);
        let (folder, obsolete) = (&self.folder, &mut self.obsolete);
        let report = uploader::upload(folder, &mut reader, obsolete, &mut self.warnings)?;
        // Damaged headers can have named any of these objects.
        if reader.was_damaged() && !std::mem::take(obsolete).is_empty() {
            let text = "no object is deleted, because the snapshot is damaged";
            self.warnings.push(text.to_owned());
        }
        Ok(report)
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        Ok(Conclusion {
            warnings: std::mem::take(&mut self.warnings),
            ..Conclusion::default()
        })
    }

    fn commit(self: Box<Self>) -> Result<(), TargetError> {
        let folder = &self.folder;
        let delete = |key: &str| {
            folder.changes.deleted.fetch_add(1, Ordering::Relaxed);
            folder.store.delete(&folder.full_key(key))
        };
        // Servers with real directories delete only empty ones.
        let keys = self.obsolete.iter().rev().map(|key| &**key);
        let (markers, files): (Vec<_>, Vec<_>) = keys.partition(|key| key.ends_with('/'));
        pool::for_each(files.into_iter().map(|key| (key, 0)), delete, |done| done)
            .and_then(|()| markers.into_iter().try_for_each(delete))
            .map_err(|error| failed(folder, error))
    }
}

fn failed(folder: &Folder, error: ObjectError) -> TargetError {
    BucketError::from(error).of_target(&folder.url)
}

/// Returns the key that an entry has had in a bucket. The attribute counts only if it fits the path, because the file may have
/// been copied or renamed in a directory since.
fn original_key(entry: &Entry) -> Option<&str> {
    let path = str::from_utf8(&entry.path).ok()?;
    attributes::key(&entry.attributes.xattrs).filter(|key| match entry.kind {
        Kind::Directory => (key.strip_suffix('/')).is_some_and(|key| names::path_of(key) == path),
        _ => names::is_path_of(path, key),
    })
}

/// Returns the key of an entry below the prefix, or the reason why it can have none.
fn key_of(entry: &Entry, folder: &Folder) -> Result<String, &'static str> {
    let path = str::from_utf8(&entry.path).map_err(|_| "has a name that is not UTF-8")?;
    let is_safe = |key: &&str| !has_dot_part(key) && !folder.full_key(key).is_empty();
    let key = match (original_key(entry).filter(is_safe), &entry.kind) {
        (_, Kind::Symlink(_)) => return Err("is a symbolic link"),
        (_, Kind::Fifo) => return Err("is a FIFO"),
        (Some(key), _) => key.to_owned(),
        (None, Kind::Directory) => format!("{path}/"),
        (None, _) => path.to_owned(),
    };
    match folder.prefix.len() + key.len() {
        _ if folder.is_of_holder(&key) => Err("would be among the copies of this node"),
        0..=KEY_SIZE_MAX => Ok(key),
        _ => Err("has too long a path for a key"),
    }
}
