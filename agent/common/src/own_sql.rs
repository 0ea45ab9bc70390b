//! Recognizes the SQL of a folder of plain files as that of an export of this home.
//!
//! This says nothing about the rows, which are only data to the server. It does not apply to snapshots of others, whose tables
//! can have SQL before their rows.

use std::io;

use cid::Cid;
use protocol::{
    block::{raw_cid, sha256},
    manifest::StreamKind,
};
use snapshot::{blocks::Blocks, catalog, import, open::OpenSnapshot, target::TargetError};

use crate::{Error, Session, input::KeyOptions};

/// Returns true if this home exported the scripts and the tables of a folder, to a folder or to a snapshot that it still has.
pub(crate) fn is_own(
    session: &Session,
    blocks: &dyn Blocks,
    folder: &OpenSnapshot,
) -> Result<bool, Error> {
    let id = id(session, blocks, folder, 0)?;
    // An export that cannot be found or opened gives no trust, and the caller names the way out.
    Ok(session.is_own(&id, folder)? || is_of_snapshot(session, folder, &id).unwrap_or(false))
}

/// Returns a hash of everything from which a restore of a source makes statements.
pub(crate) fn id(
    session: &Session,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    source: usize,
) -> Result<Cid, Error> {
    let (manifest, progress) = (&snapshot.manifest, session.progress.uncounted());
    let mut streams = Vec::new();
    for stream in &manifest.streams {
        let (meta, mut sql) = (&stream.meta, blake3::Hasher::new());
        if meta.source as usize != source {
            continue;
        }
        if meta.kind != StreamKind::Table {
            import::read(blocks, snapshot, stream.into(), &progress, |content| {
                io::copy(content, &mut sql).map_err(TargetError::unreadable(&meta.name))
            })?;
        }
        let sql = sql.finalize().to_string();
        streams.push((meta.kind, &meta.name, &meta.columns, &meta.keys, sql));
    }
    let parts = (
        &manifest.snapshot.session,
        &manifest.sources[source],
        streams,
    );
    // No JSON file or package, whose ids are in the same log, can have this text.
    let text = serde_json::to_vec(&("statements", parts)).expect("plain structures serialize");
    Ok(raw_cid(&sha256(&text)))
}

fn is_of_snapshot(session: &Session, folder: &OpenSnapshot, wanted: &Cid) -> Result<bool, Error> {
    let (store, manifest) = (session.open_store_to_read("import")?, &folder.manifest);
    let mut snapshots = catalog::snapshots(&store)?;
    snapshots.retain(|(_, record)| record.created == manifest.snapshot.created);
    for (root, _) in snapshots {
        let Ok(own) = session.open_snapshot(&store, &root, &KeyOptions::default()) else {
            continue;
        };
        let mut sources = own.manifest.sources.iter();
        if let Some(source) = sources.position(|source| *source == manifest.sources[0])
            && id(session, &store, &own, source)? == *wanted
        {
            return session.is_own(&root, &own);
        }
    }
    Ok(false)
}
