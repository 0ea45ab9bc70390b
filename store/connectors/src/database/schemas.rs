//! Reads the schemas of the databases in a snapshot, without a server.

use protocol::manifest::StreamKind;
use snapshot::{
    blocks::Blocks,
    import::{self, ImportError},
    open::OpenSnapshot,
    progress::Progress,
    target::TargetError,
};
use tables::database::LARGE_OBJECTS;

use crate::registry;

/// Reads each schema as an import does, and returns what an import would refuse. Ignores damage, which other checks report.
#[must_use]
pub fn check_schemas(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    progress: &Progress,
) -> Vec<String> {
    let mut problems = Vec::new();
    for stream in &snapshot.manifest.streams {
        let meta = &stream.meta;
        if !matches!(meta.kind, StreamKind::Before | StreamKind::After)
            || meta.name == LARGE_OBJECTS
        {
            continue;
        }
        let connector = registry::of(&snapshot.manifest.sources[meta.source as usize].engine);
        // An import refuses an unknown engine for a reason that is no damage.
        let Some(check) = connector
            .ok()
            .and_then(|known| known.dbms()?.schema_check())
        else {
            continue;
        };
        let checked = import::read(
            blocks,
            snapshot,
            stream.into(),
            &progress.uncounted(),
            |content| check(meta, content),
        );
        if let Err(ImportError::Target(refusal @ TargetError::Hostile { .. })) = checked {
            problems.push(refusal.to_string());
        }
    }
    problems
}

/// Returns the first bytes of the schema of the source with this index, which can name its encoding.
///
/// # Errors
/// The schema is damaged.
pub fn schema_start(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    source: usize,
    progress: &Progress,
) -> Result<Vec<u8>, ImportError> {
    let mut streams = snapshot.manifest.streams.iter();
    let schema =
        streams.find(|s| s.meta.source as usize == source && s.meta.kind == StreamKind::Before);
    let Some(schema) = schema else {
        return Ok(Vec::new());
    };
    import::read(
        blocks,
        snapshot,
        schema.into(),
        &progress.uncounted(),
        |content| {
            let start = content.fill_buf().map(<[u8]>::to_vec);
            start.map_err(TargetError::unreadable(&schema.meta.name))
        },
    )
}
