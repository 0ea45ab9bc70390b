//! Differences of the manifests of [format 1](crate::format1).

use super::{Column, Engine, Manifest, SnapshotMeta, SourceMeta, Stream};
use crate::content::ContentKey;

/// First line of a manifest.
pub(super) const HEADER: &str = "souverain manifest 1";

/// Returns the key for content hashes of format 2. Only readers of the snapshot can compute it.
pub(super) fn content_key(manifest: &Manifest) -> ContentKey {
    let mut hasher = blake3::Hasher::new_derive_key("souverain 1 content key");
    for stream in &manifest.streams {
        hasher.update(stream.meta.content.as_bytes());
    }
    ContentKey::new(hasher.finalize().into())
}

/// Returns true if a `snapshot` line has no member of format 2.
pub(super) fn allows_snapshot(snapshot: &SnapshotMeta) -> bool {
    snapshot.key.is_empty() && snapshot.tags.is_empty()
}

/// Returns true if a `source` line has no member and no engine of format 2.
pub(super) fn allows_source(source: &SourceMeta) -> bool {
    [Engine::TREE, Engine::SQLITE, Engine::POSTGRES].contains(&source.engine)
        && source.selection.is_everything()
        && source.omissions.is_empty()
        && source.grants.is_empty()
        && source.dialect.is_none()
}

/// Returns true if a `stream` line has no member of format 2.
pub(super) fn allows_stream(stream: &Stream) -> bool {
    let has_only_name_and_type = |column: &Column| {
        let bare = Column {
            name: column.name.clone(),
            native_type: column.native_type.clone(),
            ..Column::default()
        };
        *column == bare
    };
    stream.meta.keys.is_empty() && stream.meta.columns.iter().all(has_only_name_and_type)
}
