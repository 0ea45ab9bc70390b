//! Keeps the names and sizes of the streams of a snapshot in clear text, for the rules and for homes that cannot decrypt its manifest.

use cid::Cid;
use protocol::manifest::{Manifest, StreamKind};
use serde::{Deserialize, Serialize};
use store::{Store, StoreError, Table};

use super::CatalogError;

/// Key prefix in [`Table::Config`]. The value is JSON.
pub(super) const KEY: &[u8] = b"summary/";
/// Maximum number of characters in a name.
const NAME_LEN_MAX: usize = 200;

#[derive(Debug, Serialize, Deserialize)]
pub struct Summary {
    /// Session id of the export.
    pub session: String,
    /// Tables and file trees.
    pub streams: Vec<StreamSummary>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StreamSummary {
    pub name: String,
    /// `None` for a file tree.
    pub rows: Option<u64>,
    pub bytes: u64,
}

/// Returns the summary of a snapshot, if its export recorded one.
pub fn summary(store: &Store, root: &Cid) -> Result<Option<Summary>, CatalogError> {
    let value = store.value(Table::Config, &[KEY, &root.to_bytes()].concat())?;
    let parsed = value
        .map(|value| serde_json::from_slice(&value))
        .transpose();
    parsed.map_err(|_| CatalogError::Malformed { table: "config" })
}

/// Stages the summary of a manifest.
pub(crate) fn set_summary(
    store: &Store,
    root: &Cid,
    manifest: &Manifest,
) -> Result<(), StoreError> {
    let summary = Summary {
        session: manifest.snapshot.session.clone(),
        streams: streams(manifest).collect(),
    };
    let value = serde_json::to_vec(&summary).expect("plain structures serialize");
    store.set(Table::Config, &[KEY, &root.to_bytes()].concat(), &value)
}

/// Stages the summary of a snapshot for its copy with other recipients.
pub(super) fn copy(store: &Store, original: &Cid, copy: &Cid) -> Result<(), StoreError> {
    match store.value(Table::Config, &[KEY, &original.to_bytes()].concat())? {
        Some(value) => store.set(Table::Config, &[KEY, &copy.to_bytes()].concat(), &value),
        None => Ok(()),
    }
}

/// Returns the tables and file trees of a manifest.
pub fn streams(manifest: &Manifest) -> impl Iterator<Item = StreamSummary> {
    let streams = manifest.streams.iter().map(|stream| &stream.meta);
    let streams = streams.filter(|meta| matches!(meta.kind, StreamKind::Tree | StreamKind::Table));
    streams.map(|meta| StreamSummary {
        name: meta.name.chars().take(NAME_LEN_MAX).collect(),
        rows: meta.rows,
        bytes: meta.bytes,
    })
}
