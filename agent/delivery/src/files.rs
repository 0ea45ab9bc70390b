//! Files in `HOME/delivery/`: states as JSON, and the files that log entries name by their digest.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use cid::Cid;
use serde::{Serialize, de::DeserializeOwned};
use snapshot::{disk::durable_file, home::stage_private};
use store::{
    Disk,
    backing::{self, Visit},
    file_lock::FileLock,
};
use tlog::statement::stored::digest;

use crate::DeliveryError;

/// Version of the states.
const VERSION: u64 = 1;

pub(crate) fn path(home: &Path, name: &str) -> PathBuf {
    home.join("delivery").join(name)
}

pub(crate) fn visit(path: &Path) -> Result<Visit, DeliveryError> {
    backing::visit(path).map_err(DeliveryError::io("read", path))
}

/// Makes visible what other servers have committed. `path` only names the subject of an error.
pub(crate) fn refresh(path: &Path) -> Result<(), DeliveryError> {
    backing::refresh().map_err(DeliveryError::io("read", path))
}

pub(crate) fn commit(path: &Path) -> Result<(), DeliveryError> {
    backing::commit(path).map_err(DeliveryError::io("write", path))
}

/// Returns `None` if the file does not exist.
pub(crate) fn read(path: &Path) -> Result<Option<Vec<u8>>, DeliveryError> {
    let _visit = visit(path)?;
    match fs::read(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(DeliveryError::io("read", path)),
    }
}

pub(crate) fn read_state<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, DeliveryError> {
    let parse = |bytes: Vec<u8>| {
        let state: serde_json::Value = serde_json::from_slice(&bytes).ok()?;
        (state["v"] == VERSION).then(|| serde_json::from_value(state).ok())?
    };
    let parse = |bytes| parse(bytes).ok_or_else(|| DeliveryError::Damaged(path.to_owned()));
    read(path)?.map(parse).transpose()
}

pub(crate) fn write_state(path: &Path, state: &impl Serialize) -> Result<(), DeliveryError> {
    let mut state = serde_json::to_value(state).expect("plain structures serialize");
    state["v"] = VERSION.into();
    write(path, format!("{state:#}\n").as_bytes())
}

/// Replaces a file durably.
pub(crate) fn write(path: &Path, bytes: &[u8]) -> Result<(), DeliveryError> {
    let _visit = visit(path)?;
    let written = make_parents(path).and_then(|()| durable_file::replace(path, bytes));
    written.map_err(DeliveryError::io("write", path))
}

pub(crate) fn remove(path: &Path) -> Result<(), DeliveryError> {
    let _visit = visit(path)?;
    stage_removal(path)?;
    commit(path)
}

/// Like [`remove`], but other servers see the file until the next commit of its home.
pub(crate) fn stage_removal(path: &Path) -> Result<(), DeliveryError> {
    match fs::remove_file(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(DeliveryError::io("delete", path)),
    }
}

/// Waits for the lock of a file. Its holders only change the state and append to the log.
pub(crate) fn lock(path: &Path) -> Result<FileLock, DeliveryError> {
    let _visit = visit(path)?;
    make_parents(path)
        .and_then(|()| FileLock::wait(path))
        .map_err(DeliveryError::io("lock", path))
}

/// Stores a file under its digest, and returns that. Durable no later than the next entry of the log.
pub(crate) fn keep(home: &Path, bytes: &[u8]) -> Result<Cid, DeliveryError> {
    let _visit = visit(home)?;
    let digest = digest(bytes);
    let path = kept_path(home, &digest);
    make_parents(&path).map_err(DeliveryError::io("write", &path))?;
    stage_private(&path, bytes)?;
    Ok(digest)
}

/// Returns `None` if the file is missing, or does not match its digest.
pub(crate) fn kept(home: &Path, wanted: &Cid) -> Result<Option<Vec<u8>>, DeliveryError> {
    Ok(read(&kept_path(home, wanted))?.filter(|bytes| digest(bytes) == *wanted))
}

pub(crate) fn kept_path(home: &Path, digest: &Cid) -> PathBuf {
    path(home, "files").join(digest.to_string())
}

pub(crate) fn make_parents(path: &Path) -> io::Result<()> {
    let Some(directory) = path.parent().filter(|directory| !directory.exists()) else {
        return Ok(());
    };
    make_parents(directory)?;
    Disk::default().create_dir(directory)?;
    Disk::default().sync_dir_before(directory.parent().unwrap_or(directory))
}
