//! Folders in S3, which are sources and targets of file trees.
//!
//! The caller passes the client in: see [`Buckets`]. `docs/files.md` specifies how objects become entries of a tar.

pub(super) mod attributes;
pub(super) mod checksum;
pub mod names;
pub(super) mod pool;
mod tree;

use std::{
    ffi::OsStr,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use snapshot::{
    location::redact,
    objects::{Failure, ObjectError, ObjectStore, Version},
    source::SourceError,
    target::TargetError,
};

pub use self::tree::BucketTree;
pub(super) use self::tree::{Entry, Object, arrange};
use crate::roots;

const SCHEME: &str = "s3://";
/// Maximum number of objects in a listing, which is kept in memory.
const OBJECTS_MAX: usize = 16 << 20;
/// Number of objects to ask for in a page of a listing.
const PAGE_LEN: usize = 1000;
/// Maximum number of pages of a listing. A page can be empty.
const PAGES_MAX: usize = OBJECTS_MAX / 100;
const CHECK_ACCESS: &str =
    "check the address, the credentials, `--endpoint`, `--region` and the network";

/// Returns true if the name of a source or target is meant as the address of a bucket.
#[must_use]
pub fn is_bucket(given: &OsStr) -> bool {
    given.as_encoded_bytes().starts_with(SCHEME.as_bytes())
}

/// Returns the client for the bucket with a name.
pub type Connect = dyn Fn(&str) -> Result<Arc<dyn ObjectStore>, BucketError> + Send + Sync;

/// Access to buckets for one command. By default, there is none.
#[derive(Clone, Default)]
pub struct Buckets {
    connect: Option<Arc<Connect>>,
    /// Addresses of the folders with the copies of this node, each with a final slash.
    holders: Vec<String>,
    changes: Arc<Changes>,
}

/// Numbers of changes in buckets, which no failure takes back.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Counts an object when its request begins, because a write without an answer can have succeeded.
    pub(super) written: AtomicU64,
    pub(super) deleted: AtomicU64,
    pub(super) open_uploads: AtomicU64,
}

/// Failure of a source or target in a bucket.
#[derive(Debug)]
pub struct BucketError {
    pub cause: Box<dyn std::error::Error + Send + Sync>,
    pub hint: Option<String>,
}

/// The keys of a bucket that begin with a prefix. Its methods take and return keys without the prefix.
#[derive(Clone)]
pub(super) struct Folder {
    /// Address without a final slash.
    pub(super) url: String,
    /// Empty, or with a final slash.
    pub(super) prefix: String,
    pub(super) store: Arc<dyn ObjectStore>,
    /// Prefixes of the holders' folders within this one.
    pub(super) holders: Vec<String>,
    pub(super) changes: Arc<Changes>,
}

impl Buckets {
    /// `holders` are the addresses of the folders with the copies of this node. No source reads them, and no target changes them.
    pub fn new(connect: Arc<Connect>, holders: &[String]) -> Self {
        Self {
            connect: Some(connect),
            holders: holders.iter().map(|url| format!("{url}/")).collect(),
            changes: Arc::default(),
        }
    }

    /// Describes what targets have changed so far. Returns `None` if all buckets are as they were.
    #[must_use]
    pub fn changes(&self) -> Option<String> {
        let Changes {
            written,
            deleted,
            open_uploads,
        } = &*self.changes;
        let counts = [written, deleted, open_uploads].map(|count| count.load(Ordering::Relaxed));
        let [written, deleted, open_uploads] = counts;
        let mut text = format!("objects written: up to {written}, deleted: up to {deleted}");
        if open_uploads > 0 {
            text += "; the parts of an incomplete upload remain until you abort it";
        }
        (counts != [0; 3]).then_some(text)
    }

    /// Prepares the access to an address, without a request.
    pub(super) fn open(&self, given: &OsStr) -> Result<Folder, BucketError> {
        let (name, prefix) = given.to_str().and_then(parse).ok_or_else(|| {
            let hint = "write s3://BUCKET/PREFIX, and pass keys with `--credentials FILE`";
            BucketError::new("it is not the address of a folder in a bucket", Some(hint))
        })?;
        // The credentials and the network of a server are not those of its tenants.
        let connect = self.connect.as_ref().filter(|_| !roots::is_limited());
        let connect =
            connect.ok_or_else(|| BucketError::new("this job may not use buckets", None))?;
        let start = format!("{SCHEME}{name}/{prefix}");
        if self.holders.iter().any(|holder| start.starts_with(holder)) {
            let hint = "choose a prefix outside of the folders in `souverain copy list --json`";
            return Err(BucketError::new(
                "it holds the copies of this node",
                Some(hint),
            ));
        }
        let holders = self.holders.iter();
        let holders = holders.filter_map(|holder| Some(holder.strip_prefix(&start)?.to_owned()));
        Ok(Folder {
            url: start.trim_end_matches('/').to_owned(),
            prefix,
            store: connect(name)?,
            holders: holders.collect(),
            changes: self.changes.clone(),
        })
    }
}

/// Returns the name of the bucket and the prefix of an address.
fn parse(address: &str) -> Option<(&str, String)> {
    let rest = address.strip_prefix(SCHEME)?.trim_end_matches('/');
    let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_valid = name.chars().all(is_plain)
        && !prefix.contains(|c: char| c.is_control() || c == '?')
        && rest.split('/').all(|part| !matches!(part, "" | "." | ".."));
    let slash = if prefix.is_empty() { "" } else { "/" };
    is_valid.then(|| (name, format!("{prefix}{slash}")))
}

impl Folder {
    pub(super) fn full_key(&self, key: &str) -> String {
        [&self.prefix, key].concat()
    }

    pub(super) fn is_of_holder(&self, key: &str) -> bool {
        self.holders.iter().any(|holder| key.starts_with(holder))
    }

    pub(super) fn is_empty(&self) -> Result<bool, ObjectError> {
        Ok(self.list_up_to(1)?.is_empty())
    }

    pub(super) fn list(&self) -> Result<Vec<Object>, ObjectError> {
        let objects = self.list_up_to(OBJECTS_MAX + 1)?;
        match objects.len() > OBJECTS_MAX {
            true => Err(self.endless()),
            false => Ok(objects),
        }
    }

    /// Lists objects until it has at least `count`. Leaves out the marker of the folder itself.
    fn list_up_to(&self, count: usize) -> Result<Vec<Object>, ObjectError> {
        let (mut objects, mut token) = (Vec::new(), None);
        for _ in 0..PAGES_MAX {
            let page_len = PAGE_LEN.min(count + 1);
            let page = self.store.list(&self.prefix, token.as_deref(), page_len)?;
            let relative = |(key, version): (String, Version)| {
                let key: Box<str> = key.strip_prefix(&self.prefix)?.into();
                (!key.is_empty() || version.size > 0).then_some(Object { key, version })
            };
            objects.extend(page.objects.into_iter().filter_map(relative));
            token = page.next;
            if token.is_none() || objects.len() >= count {
                return Ok(objects);
            }
        }
        Err(self.endless())
    }

    fn endless(&self) -> ObjectError {
        ObjectError {
            kind: Failure::Unavailable,
            message: format!("{} lists more than {OBJECTS_MAX} objects", self.url),
            cause: None,
        }
    }
}

impl BucketError {
    pub(super) fn new(message: impl Into<String>, hint: Option<&str>) -> Self {
        Self {
            cause: message.into().into(),
            hint: hint.map(str::to_owned),
        }
    }

    pub(super) fn of_source(self, address: impl AsRef<OsStr>) -> SourceError {
        let address = redact(&address.as_ref().to_string_lossy());
        SourceError::Database {
            what: format!("cannot read the files in {address}"),
            hint: self.hint,
            cause: self.cause,
        }
    }

    pub(super) fn of_target(self, address: impl AsRef<OsStr>) -> TargetError {
        let address = redact(&address.as_ref().to_string_lossy());
        TargetError::Database {
            what: format!("cannot restore to {address}"),
            hint: self.hint,
            cause: self.cause,
        }
    }
}

impl From<ObjectError> for BucketError {
    fn from(error: ObjectError) -> Self {
        let hint = match error.kind {
            Failure::Denied => Some("give the credentials this permission"),
            Failure::Missing | Failure::Unreadable | Failure::Unavailable => Some(CHECK_ACCESS),
            Failure::Changed => Some("run the same command again"),
            Failure::Interrupted => None,
        };
        Self {
            cause: Box::new(error),
            hint: hint.map(str::to_owned),
        }
    }
}

impl fmt::Debug for Buckets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Buckets")
    }
}

impl fmt::Debug for Folder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_only_addresses_of_folders() {
        assert_eq!(parse("s3://b"), Some(("b", String::new())));
        assert_eq!(parse("s3://b/é a=1/c/"), Some(("b", "é a=1/c/".into())));
        for address in [
            "s3://",
            "s3:///a",
            "s3://key:secret@b",
            "s3://host:9000/b",
            "s3://b//c",
            "s3://b/../c",
            "s3://b/c?endpoint=x",
        ] {
            assert_eq!(parse(address), None, "{address}");
        }
    }
}
