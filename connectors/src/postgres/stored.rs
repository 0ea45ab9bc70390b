//! Reads the schemas of PostgreSQL databases in a snapshot, without a server.

use protocol::manifest::{Engine, Stream, StreamKind};
use snapshot::{
    blocks::Blocks,
    import::{self, ImportError},
    open::OpenSnapshot,
    progress::Progress,
    target::{Content, TargetError},
};

use super::restore::{read_statements, source_encoding};
use crate::rows::LARGE_OBJECTS;

/// Reads each schema as an import does, and returns what an import would refuse. Ignores damage, which other checks report.
#[must_use]
pub fn check_schemas(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    progress: &Progress,
) -> Vec<String> {
    let is_schema = |Stream { meta, .. }: &&Stream| {
        snapshot.manifest.sources[meta.source as usize].engine == Engine::POSTGRES
            && matches!(meta.kind, StreamKind::Before | StreamKind::After)
            && meta.name != LARGE_OBJECTS
    };
    let problem = |stream: &Stream| {
        let parse =
            |content: &mut dyn Content| read_statements(&stream.meta, content, &mut |_| Ok(()));
        match import::read(
            blocks,
            snapshot,
            stream.into(),
            &progress.uncounted(),
            parse,
        ) {
            Err(ImportError::Target(refusal @ TargetError::Hostile { .. })) => {
                Some(refusal.to_string())
            }
            _ => None,
        }
    };
    let schemas = snapshot.manifest.streams.iter().filter(is_schema);
    schemas.filter_map(problem).collect()
}

/// Returns the encoding of the database that is the source with this index.
///
/// # Errors
/// The stored schema of the source is damaged.
pub fn encoding(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    source: usize,
    progress: &Progress,
) -> Result<String, ImportError> {
    let mut streams = snapshot.manifest.streams.iter();
    let schema =
        streams.find(|s| s.meta.source as usize == source && s.meta.kind == StreamKind::Before);
    let Some(schema) = schema else {
        return Ok(source_encoding(b""));
    };
    import::read(
        blocks,
        snapshot,
        schema.into(),
        &progress.uncounted(),
        |content| {
            let head = content.fill_buf().map_err(|cause| TargetError::Content {
                stream: schema.meta.name.clone(),
                cause,
            })?;
            Ok(source_encoding(head))
        },
    )
}
