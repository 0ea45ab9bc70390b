//! Files that log entries name by their digests: results of audits, and statements.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::PathBuf,
};

use cid::Cid;
use protocol::block::{raw_cid, sha256};
use serde::de::DeserializeOwned;
use snapshot::home::{Home, write_private};

use crate::AuditError;

const SIZE_MAX: u64 = 64 << 20;

/// Stores a file, and returns its digest. Durable on return.
pub(crate) fn store(home: &Home, content: &[u8]) -> Result<Cid, AuditError> {
    let digest = raw_cid(&sha256(content));
    if matches!(read(home, &digest), Err(AuditError::Attachment { .. })) {
        // A damaged file would stay in place. If it cannot be removed, the next audit reports it.
        let _ = fs::remove_file(path(home, &digest));
    }
    write_private(&path(home, &digest), content)?;
    Ok(digest)
}

pub(crate) fn read(home: &Home, digest: &Cid) -> Result<Vec<u8>, AuditError> {
    let (path, mut content) = (path(home, digest), Vec::new());
    match File::open(&path).and_then(|file| file.take(SIZE_MAX).read_to_end(&mut content)) {
        Ok(_) if raw_cid(&sha256(&content)) == *digest => Ok(content),
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
            Err(AuditError::Read { path, cause })
        }
        _ => Err(AuditError::Attachment { path }),
    }
}

pub(crate) fn parse<T: DeserializeOwned>(home: &Home, digest: &Cid) -> Result<T, AuditError> {
    serde_json::from_slice(&read(home, digest)?).map_err(|_| AuditError::Attachment {
        path: path(home, digest),
    })
}

pub(crate) fn path(home: &Home, digest: &Cid) -> PathBuf {
    home.path().join("audits").join(format!("{digest}.json"))
}
