//! Sizes of the sources of a snapshot, by which exports are compared.

use protocol::{
    content::ContentHash,
    manifest::{SourceMeta, Stream, StreamKind, StreamMeta},
};

/// Returns the size of each source in bytes, with 0 for an empty one.
pub(crate) fn data_sizes(sources: &[SourceMeta], streams: &[Stream]) -> Vec<u64> {
    let sizes = measure(sources, streams).into_iter();
    sizes
        .map(|(bytes, has_data)| if has_data { bytes } else { 0 })
        .collect()
}

/// Returns the size of each source in bytes, and true if it has any data.
pub(crate) fn measure<'a>(
    sources: &[SourceMeta],
    streams: impl IntoIterator<Item = &'a Stream>,
) -> Vec<(u64, bool)> {
    let mut measured = vec![(0_u64, false); sources.len()];
    for Stream { meta, .. } in streams {
        if let Some((bytes, is_filled)) = measured.get_mut(meta.source as usize) {
            *bytes = bytes.saturating_add(meta.bytes);
            *is_filled |= has_data(meta);
        }
    }
    measured
}

/// Returns true if the stream contains a row, or an entry besides the top directory.
fn has_data(stream: &StreamMeta) -> bool {
    match stream.kind {
        StreamKind::Table => stream.rows > Some(0),
        StreamKind::Tree => stream.content != ContentHash::default().to_string(),
        StreamKind::Before | StreamKind::After => false,
    }
}
