//! Measures how much of a table or a source is unchanged in another snapshot. Sizes cannot tell that, because new data can have the same.

use delivery::{Table, rules::Part};
use protocol::manifest::{Stream, StreamKind};
use snapshot::{
    blocks::Blocks,
    diff::{self, Tree},
    open::OpenSnapshot,
};

use super::rows::RowCounter;
use crate::{Error, Session};

/// Amounts in rows, or in bytes for files.
#[derive(Clone, Copy, Debug, Default)]
pub struct Remains {
    pub total: u64,
    /// Amount that the other snapshot lacks, or has with another content.
    pub missing: u64,
}

/// Looks for a part of the first snapshot in the second. Returns `None` if the first has no such part.
pub fn measure(
    session: &Session,
    blocks: &dyn Blocks,
    snapshots: &[OpenSnapshot; 2],
    part: &Part,
) -> Result<Option<Remains>, Error> {
    let [first, second] = snapshots;
    let mut counter = RowCounter::new(session, blocks, snapshots);
    counter.is_quiet = true;
    let mut found = None;
    for old in &first.manifest.streams {
        let is_wanted = match (part, old.meta.kind) {
            (Part::Table(Table { name, .. }), StreamKind::Table) => {
                old.meta.name == *name || counter.recorded_name(0, old)? == *name
            }
            (Part::Source(name), StreamKind::Table | StreamKind::Tree) => {
                source_of(first, old) == name
            }
            _ => false,
        };
        if !is_wanted {
            continue;
        }
        let new = second.manifest.streams.iter().find(|new| {
            new.meta.kind == old.meta.kind
                && new.meta.name == old.meta.name
                && source_of(second, new) == source_of(first, old)
        });
        let total = old.meta.rows.unwrap_or(old.meta.bytes);
        let missing = match new {
            None => total,
            Some(new) if new.meta.content == old.meta.content => 0,
            Some(new) if old.meta.kind == StreamKind::Table => counter.count([old, new])?.removed,
            Some(new) => {
                let trees = [(first, old), (second, new)];
                let trees = trees.map(|(snapshot, stream)| Tree { snapshot, stream });
                missing_bytes(session, blocks, trees)?
            }
        };
        let sum: &mut Remains = found.get_or_insert_default();
        sum.total = sum.total.saturating_add(total);
        sum.missing = sum.missing.saturating_add(missing);
    }
    // An interrupted comparison has not seen all.
    session.stop_if_interrupted()?;
    Ok(found)
}

fn source_of<'a>(snapshot: &'a OpenSnapshot, stream: &Stream) -> &'a str {
    &snapshot.manifest.sources[stream.meta.source as usize].name
}

fn missing_bytes(
    session: &Session,
    blocks: &dyn Blocks,
    trees: [Tree<'_>; 2],
) -> Result<u64, Error> {
    let mut missing = 0_u64;
    diff::diff_files(blocks, trees, &session.progress, |old, new| {
        if let Some(old) = old
            && old.hash.is_some()
            && new.is_none_or(|new| new.hash != old.hash)
        {
            missing = missing.saturating_add(old.tar_len);
        }
        Ok::<_, Error>(())
    })?;
    Ok(missing)
}
