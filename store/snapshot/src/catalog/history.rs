//! Records when a snapshot was last verified, and when and where it was last copied.

use std::path::Path;

use cid::Cid;
use serde::{Deserialize, Serialize};
use store::{Store, StoreError, Table};

use super::CatalogError;

/// Key prefix in [`Table::Config`] of the history of a snapshot. The value is JSON.
pub(super) const KEY: &[u8] = b"history/";

/// Key prefix in [`Table::Config`] of the snapshots that were written to a file. The value is a JSON list of CIDs.
const FILE_KEY: &[u8] = b"copies-in/";

/// Last verification and last copy of a snapshot, as far as this home knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    pub verified: Option<Verification>,
    /// Time of the last verification that read all blocks and found no damage; RFC 3339 in UTC.
    #[serde(default)]
    pub fully_verified: Option<String>,
    pub copied: Option<Copy>,
}

/// Result of a verification, also of one that only checked a sample.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verification {
    /// RFC 3339 in UTC.
    pub time: String,
    pub is_damaged: bool,
}

/// Copy of a snapshot outside the home.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copy {
    /// RFC 3339 in UTC.
    pub time: String,
    /// Path of a file, or name of a service.
    pub place: String,
}

/// Returns the history of a snapshot, which is empty if nothing was recorded.
pub fn history(store: &Store, root: &Cid) -> Result<History, CatalogError> {
    match store.value(Table::Config, &key(root))? {
        None => Ok(History::default()),
        Some(value) => {
            serde_json::from_slice(&value).map_err(|_| CatalogError::Malformed { table: "config" })
        }
    }
}

/// Stages the history of a snapshot.
pub fn set_history(store: &Store, root: &Cid, history: &History) -> Result<(), StoreError> {
    let value = serde_json::to_vec(history).expect("plain structures serialize");
    store.set(Table::Config, &key(root), &value)
}

/// Returns the snapshots that a plan may have written to a file. Only these can be replaced there.
pub fn copies_in(store: &Store, file: &Path) -> Result<Vec<String>, CatalogError> {
    match store.value(Table::Config, &file_key(file))? {
        None => Ok(Vec::new()),
        Some(value) => {
            serde_json::from_slice(&value).map_err(|_| CatalogError::Malformed { table: "config" })
        }
    }
}

/// Stages the snapshots that a file may contain: the old and the new one, because the new copy can fail.
pub fn set_copies_in(store: &Store, file: &Path, roots: &[String]) -> Result<(), StoreError> {
    let value = serde_json::to_vec(roots).expect("strings serialize");
    store.set(Table::Config, &file_key(file), &value)
}

fn file_key(file: &Path) -> Vec<u8> {
    [FILE_KEY, file.as_os_str().as_encoded_bytes()].concat()
}

/// Stages the verification of a snapshot for a copy with other recipients, which has the same segments. An own verification of
/// the copy stays, unless the original is damaged.
pub fn copy_verification(store: &Store, original: &Cid, copy: &Cid) -> Result<(), CatalogError> {
    let original = history(store, original)?;
    let Some(verified) = original.verified else {
        return Ok(());
    };
    let mut history = history(store, copy)?;
    if verified.is_damaged || history.verified.is_none() {
        history.verified = Some(verified);
        history.fully_verified = original.fully_verified;
        set_history(store, copy, &history)?;
    }
    Ok(())
}

fn key(root: &Cid) -> Vec<u8> {
    [KEY, &root.to_bytes()].concat()
}
