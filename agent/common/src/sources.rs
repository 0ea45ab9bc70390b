//! Chooses the sources of a snapshot by their engines.

use protocol::manifest::Engine;
use snapshot::open::OpenSnapshot;

pub(crate) fn sources_of(snapshot: &OpenSnapshot, is_wanted: fn(&Engine) -> bool) -> Vec<usize> {
    let all = &snapshot.manifest.sources;
    (0..all.len())
        .filter(|source| is_wanted(&all[*source].engine))
        .collect()
}
