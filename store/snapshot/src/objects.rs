//! Interface of object storage, through which sources and targets use the client of holders.

use std::{collections::BTreeMap, error::Error, ops::Range};

use bytes::Bytes;

/// Headers that are stored with an object, by their names in lower case.
pub type Headers = BTreeMap<String, Vec<u8>>;

/// Start of the headers with the metadata of users.
pub const METADATA_PREFIX: &str = "x-amz-meta-";
/// Other headers that describe an object. None of them grants access.
pub const DESCRIPTIVE_HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
    "x-amz-website-redirect-location",
];

/// Client of a bucket. Keys are complete and exact. Each method blocks, and repeats its request after errors of the network.
pub trait ObjectStore: Send + Sync {
    /// Returns up to `count` objects whose keys begin with `prefix`. `token` is that of the previous page.
    fn list(&self, prefix: &str, token: Option<&str>, count: usize) -> Result<Page, ObjectError>;

    /// Reads a range of an object. An empty range reads only its description. Fails if `version` is given and has changed.
    fn read(
        &self,
        key: &str,
        version: Option<&Version>,
        range: Range<u64>,
    ) -> Result<Fetched, ObjectError>;

    /// Writes an object whole or not at all.
    fn write(&self, key: &str, headers: &Headers, data: Bytes) -> Result<(), ObjectError>;

    /// Begins to write an object in parts, and returns the id of the upload.
    fn begin_upload(&self, key: &str, headers: &Headers) -> Result<String, ObjectError>;

    /// Writes the part with this number, from 1, and returns its ETag.
    fn write_part(
        &self,
        key: &str,
        upload: &str,
        number: usize,
        data: Bytes,
    ) -> Result<String, ObjectError>;

    /// Makes the object from the parts with these ETags.
    fn finish_upload(&self, key: &str, upload: &str, parts: &[String]) -> Result<(), ObjectError>;

    /// Deletes the parts of an upload, even if the user has asked to stop. Returns false if they may remain.
    fn abort_upload(&self, key: &str, upload: &str) -> bool;

    /// Succeeds if the object is missing.
    fn delete(&self, key: &str) -> Result<(), ObjectError>;
}

/// Properties that tell the contents of a key apart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    pub size: u64,
    /// Without quotes. Empty if the server has none.
    pub etag: Box<str>,
    /// Time of the last write, in milliseconds since 1970.
    pub modified_ms: i64,
}

impl Version {
    /// Returns the ETag if it has the form of an MD5. That of an encrypted object can still be something else.
    #[must_use]
    pub fn md5(&self) -> Option<[u8; 16]> {
        let number = u128::from_str_radix(&self.etag, 16).ok()?;
        (self.etag.len() == 32).then_some(number.to_be_bytes())
    }
}

#[derive(Debug, Default)]
pub struct Page {
    pub objects: Vec<(String, Version)>,
    /// Token of the next page, if there is one.
    pub next: Option<String>,
}

#[derive(Debug)]
pub struct Fetched {
    pub version: Version,
    pub headers: Headers,
    /// The whole range that was asked for.
    pub data: Bytes,
    pub checksum: Checksum,
}

/// State of the comparison of an object with its ETag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checksum {
    /// The ETag is no MD5.
    Unknown,
    /// The data is only a part of the object, which has this MD5.
    Expected([u8; 16]),
    Matches,
    /// The data has another MD5, although it was read again.
    Differs,
}

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct ObjectError {
    pub kind: Failure,
    pub message: String,
    #[source]
    pub cause: Option<Box<dyn Error + Send + Sync>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    Missing,
    /// The object has another version.
    Changed,
    /// The credentials are valid, but lack a permission.
    Denied,
    /// The server does not return this object, but may return others.
    Unreadable,
    Interrupted,
    /// The network, the server or the credentials fail.
    Unavailable,
}

/// Returns true if a key has a part `.` or `..`. Clients, proxies and some servers resolve these, and reach another key.
#[must_use]
pub fn has_dot_part(key: &str) -> bool {
    key.split('/').any(|part| matches!(part, "." | ".."))
}
